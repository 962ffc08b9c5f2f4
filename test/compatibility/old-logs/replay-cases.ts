import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import type { Case } from '../../fixtures/cases.ts';
import { describeReplay, readLog, toRecordedPath } from './replay.ts';

/*
 * The simulator runs no feature level below `servedLevelMin`, so these logs hold the older apply
 * rules in place. Each runs at one level, and is then raised to 18 or to the next. Never edit them.
 *
 * `record.ts` draws the operations from the simulator's generators, and checks each result against
 * the reference models. The logs up to level 17 come from its version in commit fa8385c9.
 */

export const replayCases: readonly Case[] = Array.from({ length: 18 }, (_, offset) => {
  const level = offset + 1;
  return {
    title: `the log of feature level ${level} gives its recorded results and states`,
    run() {
      const expected = readFileSync(toRecordedPath(level, 'txt'), 'utf8').trimEnd().split('\n');
      const actual = describeReplay(readLog(level));
      for (const [index, line] of expected.entries()) assert.equal(actual[index], line);
      assert.equal(actual.length, expected.length);
    },
  };
});

import assert from 'node:assert/strict';
import type { Case } from '../../fixtures/cases.ts';
import { createUnit, shared, start, startMove, volumeMount } from './volume-harness.ts';

const users = ['db', 'backup'].map(name => createUnit(name, [volumeMount()], shared));

/** Cases in which a restore, an upgrade or a partly failed start could cost data or block a service. */
export const volumeSafetyCases: readonly Case[] = [
  ...(['copying', 'starting'] as const).map(phase => ({
    title: `a restore drops a move that is ${phase} and discards no copy`,
    run: () => {
      const { log, home, away } = startMove();
      const attempt = log.beginCopy();
      if (phase === 'starting') log.finishCopy(undefined, attempt);
      log.restoreBackup();
      log.lose(away);
      assert.equal(log.services.moves.size, 0);
      assert.deepEqual(
        [log.volume.node, log.volume.discarded],
        [phase === 'copying' ? home : away, []],
      );
    },
  })),
  {
    title: 'a restore returns a move that is reverting to its source and discards no copy',
    run: () => {
      const { log, home, away } = start(...users);
      const { generation } = log.volume;
      log.move('db', away);
      log.runAgents();
      log.finishCopy();
      log.end('db', false);
      assert.equal(log.services.moves.get('shop')?.phase, 'reverting');
      log.restoreBackup();
      log.runAgents();
      assert.equal(log.describe('db'), `healthy on ${home}`);
      assert.deepEqual([log.volume.generation, log.volume.discarded], [generation, []]);
    },
  },
];

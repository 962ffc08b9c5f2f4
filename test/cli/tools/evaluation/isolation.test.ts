import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { createReportDirectory } from '../../../../src/cli/tools/evaluation/evaluate.ts';

test('createReportDirectory returns a different directory for each call within the same second', t => {
  const results = mkdtempSync(join(tmpdir(), 'gossip-raft-results-'));
  t.teardown(() => rmSync(results, { recursive: true }));
  t.is(new Set([1, 2, 3].map(() => createReportDirectory(results))).size, 3);
});

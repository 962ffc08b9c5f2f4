import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { PortReservations } from '../../../../src/cli/support/port-reservations.ts';
import { createReportDirectory } from '../../../../src/cli/tools/evaluation/evaluate.ts';

test('port reservations of concurrent runs of the evaluate command never overlap, even before any server listens', async t => {
  const runs = [new PortReservations(), new PortReservations()];
  const ports = await Promise.all(runs.flatMap(run => [run.reserve(), run.reserve()]));
  for (const run of runs) run.close();
  t.is(new Set(ports).size, 4);
});

test('createReportDirectory returns a different directory for each call within the same second', t => {
  const results = mkdtempSync(join(tmpdir(), 'gossip-raft-results-'));
  t.teardown(() => rmSync(results, { recursive: true }));
  t.is(new Set([1, 2, 3].map(() => createReportDirectory(results))).size, 3);
});

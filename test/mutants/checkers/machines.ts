import { brokenCase } from '../../fixtures/cases.ts';
import { checkCounts } from '../../machines/count-check.ts';
import { checkForgetting } from '../../machines/forgetting.ts';
import { jobsCases } from '../../machines/jobs/jobs-cases.ts';
import { checkJobs } from '../../machines/jobs/jobs-check.ts';
import { checkKeptPast } from '../../machines/kept-past.ts';
import {
  checkAborts,
  checkBytes,
  checkKeys,
  checkRestores,
  checkSteps,
} from '../../machines/key-runs.ts';
import { leaseCases } from '../../machines/lease-cases.ts';
import { legacyCases } from '../../machines/legacy-cases.ts';
import { checkFrame } from '../../machines/runtime/frame-check.ts';
import { checkUseTable } from '../../machines/runtime/idempotency-table-check.ts';
import { checkLogTime } from '../../machines/runtime/log-time.ts';
import { quotaCases } from '../../machines/runtime/quota-cases.ts';
import { checkUnreadable } from '../../machines/runtime/unreadable-check.ts';
import { unevenLoads, wrongOfLoads } from '../../machines/services/rebalance-check.ts';
import { checkServices } from '../../machines/services/services-check.ts';
import { updateCases } from '../../machines/services/update-cases.ts';
import {
  wrongOfDrain,
  wrongOfLeave,
  wrongOfRestart,
  wrongOfSilence,
} from '../../machines/services/volumes-check.ts';
import type { Checker } from '../checker.ts';

/** Checkers for the state machines and their runtime. */
export const checkers: readonly Checker[] = [
  { name: 'legacy logs and snapshots', focus: 'legacy', run: () => brokenCase(legacyCases) },
  { name: 'memory quota', focus: 'machines', run: () => brokenCase(quotaCases) },
  { name: 'log clock', focus: 'machines', run: () => checkLogTime(300) },
  { name: 'entries from newer versions', focus: 'machines', run: checkUnreadable },
  { name: 'idempotency table model', focus: 'machines', run: () => checkUseTable(40) },
  { name: 'state machine runtime model', focus: 'machines', run: () => checkFrame(3000) },
  { name: 'history compaction', focus: 'keys', run: checkForgetting },
  { name: 'history retention', focus: 'keys', run: checkKeptPast },
  { name: 'range count model', focus: 'keys', run: () => checkCounts(5) },
  { name: 'historical lookup cost', focus: 'keys', run: () => checkSteps(10_000, 100) },
  { name: 'leases', focus: 'keys', run: () => brokenCase(leaseCases) },
  { name: 'key-value model', focus: 'keys', run: () => checkKeys(4000) },
  { name: 'aborted transactions', focus: 'keys', run: () => checkAborts(300) },
  { name: 'restored keys', focus: 'keys', run: () => checkRestores(300) },
  { name: 'large job batches', focus: 'jobs', run: () => brokenCase(jobsCases) },
  { name: 'jobs model', focus: 'jobs', run: () => checkJobs(100) },
  {
    ...{ name: 'services under uneven load', focus: 'services' },
    run: () => unevenLoads.map(wrongOfLoads).find(wrong => wrong !== undefined),
  },
  {
    ...{ name: 'services with volumes', focus: 'services' },
    run: () => wrongOfRestart() ?? wrongOfSilence() ?? wrongOfLeave() ?? wrongOfDrain(),
  },
  { name: 'service updates', focus: 'services', run: () => brokenCase(updateCases) },
  { name: 'services model', focus: 'services', run: () => checkServices(60) },
  { name: 'operation encoding', focus: 'keys', run: () => checkBytes(100) },
];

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

/** The machines, and their frame. */
export const checkers: readonly Checker[] = [
  { name: 'old logs and snapshots', focus: 'legacy', run: () => brokenCase(legacyCases) },
  { name: 'memory quota', focus: 'machines', run: () => brokenCase(quotaCases) },
  { name: 'clock of the log', focus: 'machines', run: () => checkLogTime(300) },
  { name: 'entries of newer versions', focus: 'machines', run: checkUnreadable },
  { name: 'naive idempotency keys', focus: 'machines', run: () => checkUseTable(40) },
  { name: 'naive frame', focus: 'machines', run: () => checkFrame(3000) },
  { name: 'a past that is cut everywhere', focus: 'keys', run: checkForgetting },
  { name: 'how much of the past is kept', focus: 'keys', run: checkKeptPast },
  { name: 'naive counts', focus: 'keys', run: () => checkCounts(5) },
  { name: 'steps into the past', focus: 'keys', run: () => checkSteps(10_000, 100) },
  { name: 'leases', focus: 'keys', run: () => brokenCase(leaseCases) },
  { name: 'naive keys', focus: 'keys', run: () => checkKeys(4000) },
  { name: 'aborted transactions', focus: 'keys', run: () => checkAborts(300) },
  { name: 'restored keys', focus: 'keys', run: () => checkRestores(300) },
  { name: 'many jobs at once', focus: 'jobs', run: () => brokenCase(jobsCases) },
  { name: 'naive jobs', focus: 'jobs', run: () => checkJobs(100) },
  {
    ...{ name: 'services under uneven load', focus: 'services' },
    run: () => unevenLoads.map(wrongOfLoads).find(wrong => wrong !== undefined),
  },
  {
    ...{ name: 'services with volumes', focus: 'services' },
    run: () => wrongOfRestart() ?? wrongOfSilence() ?? wrongOfLeave() ?? wrongOfDrain(),
  },
  { name: 'updates of services', focus: 'services', run: () => brokenCase(updateCases) },
  { name: 'naive services', focus: 'services', run: () => checkServices(60) },
  { name: 'bytes of operations', focus: 'keys', run: () => checkBytes(100) },
];

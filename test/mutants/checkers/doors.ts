import { flightCases } from '../../client/flight-cases.ts';
import { jobClaimsCases } from '../../client/jobs/claims-cases.ts';
import { keySelectorCases } from '../../client/key-selector-cases.ts';
import { watchMultiplexerCases } from '../../client/watch/watch-multiplexer-cases.ts';
import { brokenCase } from '../../fixtures/cases.ts';
import { checkGateway } from '../../gateway/gateway-checks.ts';
import { workerSafetyCases } from '../../sdk/jobs/worker-safety-cases.ts';
import { isolationCases } from '../../server/isolation-cases.ts';
import { storedDataCases } from '../../server/stored-data-cases.ts';
import { validationCases } from '../../server/validation-cases.ts';
import type { Checker } from '../checker.ts';
import { checkHands } from '../hand-checks.ts';

/** Checkers for user-facing code: configuration files, text logs, the gateway and the SDK. */
export const checkers: readonly Checker[] = [
  { name: 'configuration and text files', focus: 'textFiles', run: checkHands },
  {
    name: 'bad requests',
    focus: 'gateway',
    run: () => brokenCase([...validationCases, ...isolationCases, ...storedDataCases]),
  },
  { name: 'gateway logic', focus: 'gateway', run: checkGateway },
  { name: 'concurrent write batches', focus: 'gateway', run: () => brokenCase(flightCases) },
  { name: 'in-flight job claims', focus: 'gateway', run: () => brokenCase(jobClaimsCases) },
  { name: 'watch multiplexing', focus: 'gateway', run: () => brokenCase(watchMultiplexerCases) },
  { name: 'worker safety', focus: 'gateway', run: () => brokenCase(workerSafetyCases) },
  { name: 'key selectors', focus: 'gateway', run: () => brokenCase(keySelectorCases) },
];

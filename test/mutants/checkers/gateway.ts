import { jobClaimsCases } from '../../client/jobs/claims-cases.ts';
import { keySelectorCases } from '../../client/kv/key-selector-cases.ts';
import { watchMultiplexerCases } from '../../client/watch/watch-multiplexer-cases.ts';
import { inFlightCases } from '../../client/write/in-flight-cases.ts';
import { findFailingCase } from '../../fixtures/cases.ts';
import { checkGateway } from '../../gateway/gateway-checks.ts';
import { prefetchCases } from '../../sdk/jobs/prefetch-cases.ts';
import { workerSafetyCases } from '../../sdk/jobs/worker-safety-cases.ts';
import { isolationCases } from '../../server/isolation-cases.ts';
import { storedDataCases } from '../../server/stored-data-cases.ts';
import { validationCases } from '../../server/validation-cases.ts';
import type { Checker } from '../checker.ts';
import { checkTextFiles } from '../text-file-checks.ts';

/** Checkers for user-facing code: configuration files, text logs, the gateway and the SDK. */
export const checkers: readonly Checker[] = [
  { name: 'configuration and text files', focus: 'textFiles', run: checkTextFiles },
  {
    name: 'bad requests',
    focus: 'gateway',
    run: () => findFailingCase([...validationCases, ...isolationCases, ...storedDataCases]),
  },
  {
    name: 'TLS handshakes',
    focus: 'gateway',
    // Imported on demand, because the certificate library loads slowly.
    run: async () =>
      findFailingCase((await import('../../security/acceptor-cases.ts')).acceptorCases),
  },
  { name: 'gateway logic', focus: 'gateway', run: checkGateway },
  { name: 'concurrent write batches', focus: 'gateway', run: () => findFailingCase(inFlightCases) },
  { name: 'in-flight job claims', focus: 'gateway', run: () => findFailingCase(jobClaimsCases) },
  {
    name: 'watch multiplexing',
    focus: 'gateway',
    run: () => findFailingCase(watchMultiplexerCases),
  },
  { name: 'prefetch', focus: 'gateway', run: () => findFailingCase(prefetchCases) },
  { name: 'worker safety', focus: 'gateway', run: () => findFailingCase(workerSafetyCases) },
  {
    name: 'client safety',
    focus: 'gateway',
    run: async () => {
      const { journalWatchCases } = await import('../../host/core/journal-watch-cases.ts');
      const { clientSafetyCases } = await import('../../sdk/client/safety-cases.ts');
      return findFailingCase([...journalWatchCases, ...clientSafetyCases]);
    },
  },
  { name: 'key selectors', focus: 'gateway', run: () => findFailingCase(keySelectorCases) },
  {
    name: 'HTTP access',
    focus: 'gateway',
    run: async () => {
      // Loads a whole gateway, which the other checkers do not need.
      const { gatewayAccessCases } = await import('../../gateway/auth/access-cases.ts');
      return findFailingCase(gatewayAccessCases);
    },
  },
];

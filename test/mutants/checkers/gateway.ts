import type { Case } from '../../fixtures/cases.ts';
import { type Checker, numberedCases } from '../checker.ts';

/** The cases load on demand, because loading all of them takes longer than most checks. */
const fromCases = (name: string, cases: () => Promise<readonly Case[]>): Checker => ({
  name,
  focus: 'gateway',
  cases,
});

/** Checkers for user-facing code: configuration files, text logs, the gateway and the SDK. */
export const checkers: readonly Checker[] = [
  {
    name: 'configuration and text files',
    focus: 'textFiles',
    run: async () => (await import('../text-file-checks.ts')).checkTextFiles(),
  },
  fromCases('bad requests', async () => [
    ...(await import('../../server/validation-cases.ts')).validationCases,
    ...(await import('../../server/isolation-cases.ts')).isolationCases,
    ...(await import('../../server/stored-data-cases.ts')).storedDataCases,
  ]),
  fromCases(
    'TLS handshakes',
    async () => (await import('../../security/acceptor-cases.ts')).acceptorCases,
  ),
  fromCases('certificates and tokens over time', async () => [
    ...(await import('../../server/security/revocation-cases.ts')).revocationCases,
    ...(await import('../../security/lifecycle-cases.ts')).lifecycleCases,
  ]),
  {
    name: 'gateway logic',
    focus: 'gateway',
    run: async () => (await import('../../gateway/gateway-checks.ts')).checkGateway(),
  },
  fromCases(
    'concurrent write batches',
    async () => (await import('../../client/write/in-flight-cases.ts')).inFlightCases,
  ),
  fromCases(
    'in-flight job claims',
    async () => (await import('../../client/jobs/claims-cases.ts')).jobClaimsCases,
  ),
  fromCases(
    'watch multiplexing',
    async () =>
      (await import('../../client/watch/watch-multiplexer-cases.ts')).watchMultiplexerCases,
  ),
  fromCases(
    'prefetch',
    async () => (await import('../../sdk/jobs/prefetch-cases.ts')).prefetchCases,
  ),
  fromCases(
    'worker safety',
    async () => (await import('../../sdk/jobs/worker-safety-cases.ts')).workerSafetyCases,
  ),
  fromCases(
    'consumers',
    async () => (await import('../../host/consumers/consumer-cases.ts')).consumerCases,
  ),
  fromCases(
    'reads from the log',
    async () => (await import('../../host/journal/log-selection-cases.ts')).logSelectionCases,
  ),
  fromCases(
    'journal index',
    async () => (await import('../../storage/archive/index-cases.ts')).indexCases,
  ),
  fromCases(
    'packed streams',
    async () => (await import('../../machines/journal/stream-map-cases.ts')).streamMapCases,
  ),
  fromCases(
    'reading ahead',
    async () => (await import('../../sdk/client/read-ahead-cases.ts')).readAheadCases,
  ),
  fromCases(
    'whole reads',
    async () => (await import('../../sdk/client/whole-read-cases.ts')).wholeReadCases,
  ),
  fromCases(
    'overtaken consumers',
    async () => (await import('../../sdk/client/overtaking-cases.ts')).overtakingCases,
  ),
  fromCases(
    'deleted streams',
    async () => (await import('../../sdk/client/delete-stream-cases.ts')).deleteStreamCases,
  ),
  fromCases('lost entries', async () => (await import('../../sdk/client/loss-cases.ts')).lossCases),
  fromCases('accounts', async () => {
    const { runAccounts } = await import('../../sdk/client/accounts-scenario.ts');
    return numberedCases('seed', 30, async seed => void (await runAccounts(seed)));
  }),
  fromCases('streams', async () => (await import('../../host/core/stream-cases.ts')).streamCases),
  fromCases(
    'page cache',
    async () => (await import('../../host/journal/page-cache-cases.ts')).pageCacheCases,
  ),
  fromCases(
    'step replay',
    async () => (await import('../../sdk/jobs/replay-cases.ts')).replayCases,
  ),
  fromCases('appends', async () => [
    ...(await import('../../requests/append-merger-cases.ts')).appendMergerCases,
    ...(await import('../../sdk/client/append-cases.ts')).appendCases,
    ...(await import('../../sdk/client/split-append-cases.ts')).splitAppendCases,
  ]),
  fromCases(
    'adds',
    async () => (await import('../../sdk/jobs/merged-add-cases.ts')).mergedAddCases,
  ),
  fromCases('client transactions', async () => {
    const { Client } = await import('../../../src/sdk/client/client.ts');
    const { AppendCluster } = await import('../../sdk/client/append-cluster.ts');
    const { transactionCases } = await import('../../sdk/client/transaction-cases.ts');
    return transactionCases.map(({ title, run }) => ({
      title,
      run: () => run({ client: new Client(new AppendCluster().session), name: 'keys/' }),
    }));
  }),
  fromCases('client safety', async () => [
    ...(await import('../../host/journal/journal-watch-cases.ts')).journalWatchCases,
    ...(await import('../../sdk/client/safety-cases.ts')).clientSafetyCases,
    ...(await import('../../sdk/client/call-slot-cases.ts')).callSlotCases,
  ]),
  fromCases('reconnecting and caching', async () => [
    ...(await import('../../sdk/client/reconnect-cases.ts')).reconnectCases,
    ...(await import('../../gateway/http/standard-client-cases.ts')).standardClientCases,
  ]),
  fromCases(
    'replay buffers',
    async () => (await import('../../gateway/watch/replay-buffer-cases.ts')).replayBufferCases,
  ),
  fromCases(
    'guards of the journal',
    async () => (await import('../../gateway/journal/guard-cases.ts')).guardCases,
  ),
  fromCases(
    'guards of deployments',
    async () => (await import('../../gateway/services/replacement-cases.ts')).replacementCases,
  ),
  fromCases(
    'key selectors',
    async () => (await import('../../client/kv/key-selector-cases.ts')).keySelectorCases,
  ),
  fromCases(
    'HTTP access',
    async () => (await import('../../gateway/auth/access-cases.ts')).gatewayAccessCases,
  ),
  fromCases(
    'streams on a socket',
    async () => (await import('../../sdk/client/stream-socket-cases.ts')).streamSocketCases,
  ),
  fromCases(
    'backup ranges',
    async () => (await import('../../server/rpc/backup-cases.ts')).backupRangeCases,
  ),
];

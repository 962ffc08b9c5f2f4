import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { Presets, SingleBar } from 'cli-progress';
import type { ClusterClient } from '../../client/cluster-client.ts';
import { encode } from '../../common/codec/codec.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { requireText, toLineFeeds } from '../../common/platform/decode-text.ts';
import { keyRange } from '../../machines/kv/key-range.ts';
import { hasCalls } from '../../machines/runtime/apply/machine-calls.ts';
import { chooseFloor } from '../../machines/runtime/apply/restore-jump.ts';
import { isAlwaysCheap } from '../../machines/runtime/quota/write-cost.ts';
import type { QueryResult } from '../../machines/runtime/registry.ts';
import {
  singleOperation,
  type Transaction,
  transactionCodec,
} from '../../machines/runtime/transaction.ts';
import { orOlder } from '../../requests/or-older.ts';
import type { ClientOptions } from '../support/access.ts';
import { printNotice, printResult } from '../support/print.ts';
import { withClient } from '../support/with-client.ts';
import { parseTextLog } from './parse-text-log.ts';

type Machines = QueryResult<'custom.status'>['machines'];

const requestTimeoutMs = 30_000;
/** Maximum number of cheap transactions in flight. The client's session keeps their order. */
const inFlightMax = 100;
const reportedFailuresMax = 20;

/**
 * `gossip-raft restore --from-text logs.txt`: replays a text mirror of the log into an empty
 * cluster. All lines are parsed first, so an invalid file changes nothing. A line that fails does
 * not stop the later ones, but sets the exit code to 1.
 */
export async function restoreText(path: string, options: ClientOptions): Promise<void> {
  const text = readLogText(resolve(path));
  const commands = parseTextLog(text, resolve(path));
  if (commands.length === 0) {
    throw new StartupError(`${path} contains no commands to restore; pass another file`);
  }
  const progressBar = new SingleBar(
    { format: '{bar} {value}/{total} lines, {eta_formatted} left' },
    Presets.shades_classic,
  );
  const failures: string[] = [];
  await withClient(options, async client => {
    const machines = await listMachines(client);
    await requireEmptyCluster(client, machines);
    requireSameMachines(machines, text);
    progressBar.start(commands.length, 0);
    const pendingReplays = new Set<Promise<void>>();
    for (const { line, transaction } of commands) {
      const runsAlone = !keepsOrder(transaction);
      if (runsAlone) await Promise.all(pendingReplays);
      const replayPromise: Promise<void> = replayTransaction(client, transaction).then(failure => {
        if (failure !== undefined) failures.push(`line ${line} failed: ${failure}`);
        pendingReplays.delete(replayPromise);
        progressBar.increment();
      });
      pendingReplays.add(replayPromise);
      if (runsAlone) await replayPromise;
      else if (pendingReplays.size >= inFlightMax) await Promise.race(pendingReplays);
    }
    await Promise.all(pendingReplays);
    await skipLostNumbers(client);
  }).finally(() => progressBar.stop());
  for (const failure of failures.slice(0, reportedFailuresMax)) printNotice(failure);
  printResult(
    options,
    { file: path, lines: commands.length, failed: failures.length },
    failures.length === 0
      ? `restored from ${commands.length} lines of ${path}`
      : `${failures.length} of ${commands.length} lines of ${path} failed, so the data may differ ` +
          'from the original; check it, or restore a backup into a new cluster',
  );
  if (failures.length > 0) process.exitCode = 1;
}

/** Expensive writes take another lane, and calls of custom state machines wait for their code. */
const keepsOrder = (transaction: Transaction): boolean =>
  !hasCalls(transaction) &&
  isAlwaysCheap(transaction, encode(transactionCodec, transaction).length);

/** The lost cluster may have issued numbers after the file's last line. */
async function skipLostNumbers(client: ClusterClient): Promise<void> {
  const lastSeq = await readLastSeq(client);
  const skip = singleOperation({
    op: 'journal.skipNumbers',
    through: chooseFloor(lastSeq, Date.now()),
  });
  const failure = await orOlder(replayTransaction(client, skip), async () => 'level');
  if (failure !== undefined)
    printNotice(
      `warning: the cluster cannot skip journal numbers below feature level ${featureLevels.skippedNumbers}, so new entries use the lost numbers after ${lastSeq} again`,
    );
}

async function readLastSeq(client: ClusterClient): Promise<number> {
  const range = { from: 1, limit: 0, allowTruncated: true };
  return (await client.readEntries(range, requestTimeoutMs)).lastSeq;
}

function readLogText(path: string): string {
  try {
    return toLineFeeds(requireText(readFileSync(path), path));
  } catch (error) {
    if (error instanceof StartupError) throw error;
    const { code } = error as NodeJS.ErrnoException;
    throw new StartupError(`${path} cannot be read (${code}); pass the logs.txt of a server`);
  }
}

async function requireEmptyCluster(client: ClusterClient, machines: Machines): Promise<void> {
  const query = keyRange({ limit: 1, countOnly: true });
  const { answer } = await client.query(
    'keys.range',
    query,
    { consistency: 'lease' },
    requestTimeoutMs,
  );
  const lastSeq = await readLastSeq(client);
  const hasMachineData = machines.some(({ revision }) => revision > 0);
  if (answer.count === 0 && lastSeq === 0 && !hasMachineData) return;
  throw new StartupError(
    'the store is not empty; restore into a new cluster to avoid overwriting data',
  );
}

/** The logged calls would give a different state under another version of their machine. */
function requireSameMachines(machines: Machines, text: string): void {
  for (const [, name, version] of text.matchAll(/^(?:& )?MACHINE START (\S+) (\d+) /gm)) {
    if (machines.some(machine => machine.name === name && machine.version === Number(version)))
      continue;
    throw new StartupError(
      `the file needs version ${version} of the state machine "${name}", which is not active in ` +
        'this cluster; start a new cluster with that version',
    );
  }
}

async function listMachines(client: ClusterClient): Promise<Machines> {
  const { answer } = await client.query(
    'custom.status',
    {},
    { consistency: 'lease' },
    requestTimeoutMs,
  );
  return answer.machines;
}

/** Returns the reason if the transaction did not run as it is logged. */
async function replayTransaction(
  client: ClusterClient,
  transaction: Transaction,
): Promise<string | undefined> {
  const { result } = await client.transact(transaction, { timeoutMs: requestTimeoutMs });
  if (result.type === 'aborted') return result.reason;
  if (result.succeeded) return undefined;
  return 'its comparisons do not hold, and the line is too old to record whether they did';
}

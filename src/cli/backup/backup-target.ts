import { setTimeout as wait } from 'node:timers/promises';
import { openStore } from '../../backup/stores/open-store.ts';
import { followCluster, stoppedEarlyError } from '../../backup/write/follow.ts';
import { defaultMaxAgeMs } from '../../backup/write/retry-limit.ts';
import { updateTarget } from '../../backup/write/target-writer.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { formatBytes } from '../../common/format-bytes.ts';
import { CorruptFileError } from '../../storage/fs/frames.ts';
import { printJson, printNotice, printResult } from '../support/print.ts';
import { stopOnSignal } from '../support/stop-on-signal.ts';
import { type BackupOptions, recordCompletion } from './backup.ts';
import { openSource } from './open-source.ts';

type TargetOptions = BackupOptions & { readonly follow?: boolean; readonly keep?: number };

/** The age reaches 10 s between two reports, so a lower limit would raise false alarms. */
const followMaxAgeMinMs = 15_000;
const stopMaxMs = 20_000;

/** `gossip-raft backup TARGET`: brings a continuous backup up to date, and with `--follow` keeps it so. */
export async function backUpToTarget(target: string, options: TargetOptions): Promise<void> {
  const { follow, keep: keepMs, maxAge: maxAgeMs = defaultMaxAgeMs } = options;
  if (follow && maxAgeMs > 0 && maxAgeMs < followMaxAgeMinMs)
    throw new StartupError(
      `with --follow, --max-age must be at least ${followMaxAgeMinMs / 1000}s`,
    );
  const store = await openStore(target);
  const source = await openSource(options);
  const stopper = new AbortController();
  const task = { source, store, keepMs, signal: stopper.signal };
  try {
    if (follow) {
      const following = followCluster({ ...task, maxAgeMs, report: createLog(options) });
      stopOnSignal(() => {
        stopper.abort();
        return Promise.race([following, failAfterStopLimit()]);
      });
      return await following;
    }
    const { clusterId, index, uploadedBytes } = await updateTarget({
      ...task,
      report: printNotice,
    });
    await recordCompletion(source, options.maxAge);
    printResult(
      options,
      { target: store.name, cluster_id: clusterId, index, size_bytes: uploadedBytes },
      `${store.name}: cluster ${clusterId} is up to date as of log entry ${index}, ${formatBytes(uploadedBytes)} uploaded`,
    );
  } catch (error) {
    throw error instanceof CorruptFileError ? new StartupError(error.message) : error;
  } finally {
    source.close();
  }
}

const createLog =
  ({ json }: TargetOptions) =>
  (message: string): void => {
    const time = new Date().toISOString();
    if (json === true) printJson({ time, message });
    else printNotice(`${time} ${message}`);
  };

async function failAfterStopLimit(): Promise<never> {
  await wait(stopMaxMs);
  throw stoppedEarlyError(`no result within ${stopMaxMs / 1000} s`);
}

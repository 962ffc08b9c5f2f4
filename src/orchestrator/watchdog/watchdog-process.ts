import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { disableDebuggerSignal, surviveHangUp } from '../../common/platform/signals.ts';
import { isAgentAlive, loadAgentState, monotonicNowMs } from '../daemon/state-files.ts';
import { readRecordedBackend } from '../drivers/container/recorded-backend.ts';
import { overwriteInPlace } from '../drivers/overwrite.ts';
import { tryReadText } from '../drivers/process/process-table.ts';
import { appendLines } from '../logs/line-writer.ts';
import { instanceLogPath } from '../logs/log-files.ts';
import { listContainerTargets, listPodTargets, listProcessTargets } from './fence-targets.ts';
import type { WatchdogSettings } from './start-watchdog.ts';
import { type FenceTarget, Watchdog } from './watchdog.ts';

/* The entry point of the watchdog process. `start-watchdog.ts` spawns it. */

disableDebuggerSignal();
surviveHangUp();

const checkIntervalMs = 200;
const notice = "gossip-raft: killed by the watchdog, because the server's lease has expired";

const { owner, usesKubernetes } = JSON.parse(
  process.env['WATCHDOG_SETTINGS'] ?? '',
) as WatchdogSettings;
const { folder } = owner;
const pidPath = join(folder, 'watchdog.pid');
const notifiedRuns = new Set<string>();

const withNotice = (target: FenceTarget): FenceTarget => ({
  ...target,
  kill: async () => {
    await target.kill();
    const key = `${target.instance} ${target.epoch}`;
    if (!notifiedRuns.has(key)) appendLines(instanceLogPath(folder, target.instance), [notice]);
    notifiedRuns.add(key);
  },
});

const listers = [
  listProcessTargets,
  listContainerTargets,
  ...(usesKubernetes ? [listPodTargets] : []),
];
const watchdog = new Watchdog({
  readLease: () => {
    const { boot, savedState } = loadAgentState(folder);
    return savedState?.boot === boot ? savedState : undefined;
  },
  isAgentAlive: () => isAgentAlive(folder),
  sources: listers.map(list => async () => (await list(owner)).map(withNotice)),
  now: monotonicNowMs,
});

/** Tells the watchdog of an earlier agent to exit. If that fails, both run, which is harmless. */
function claimDirectory(): boolean {
  try {
    overwriteInPlace(pidPath, String(process.pid));
    return true;
  } catch {
    return false;
  }
}
const hasClaimed = claimDirectory();

async function tick(): Promise<void> {
  const newestPid = Number(tryReadText(pidPath)) || process.pid;
  const isReplaced = hasClaimed && newestPid !== process.pid;
  if (isReplaced || watchdog.isFinished || !existsSync(folder)) process.exit(0);
  // Load the engine's client while the lease runs down, so that the kill is not delayed.
  if (!isAgentAlive(folder) && readRecordedBackend(folder) !== undefined) await import('dockerode');
  await watchdog.check();
}

// A failed check, for lack of file descriptors for example, is repeated by the next one.
setInterval(() => tick().catch(() => undefined), checkIntervalMs);

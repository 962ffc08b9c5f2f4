import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { StartupError } from '../../common/errors/startup-error.ts';
import { type FileLock, tryLock } from '../../common/platform/flock.ts';
import { nanosecondsPerMs } from '../../common/units.ts';
import type { AgentState, AgentStateStore } from '../agent/agent-state.ts';
import { overwriteInPlace } from '../drivers/overwrite.ts';
import { readStartTime } from '../drivers/process/process-record.ts';
import { readBootId, sendSignal } from '../drivers/process/process-table.ts';

/* Files in which an agent persists state for its successor. */

/** How long to wait for a killed agent's file lock, which is released shortly after it dies. */
const lockTimeoutMs = 2000;

/** Machine-wide monotonic time in milliseconds, which is comparable between processes. */
export const monotonicNowMs = (): number => Number(process.hrtime.bigint()) / nanosecondsPerMs;

/** Each keeps its memory for as long as one of its connections lasts, so the oldest is ended. */
const drainingAgentsMax = 4;

type ProcessId = { readonly pid: number; readonly startedAt: string | undefined };
/** The content of `agent.json`. `draining` lists earlier agents, newest first. */
type AgentRecord = ProcessId & { readonly draining: readonly ProcessId[] };

function readAgentRecord(folder: string): AgentRecord {
  const record = (readJson(join(folder, 'agent.json')) ?? {}) as Partial<AgentRecord>;
  return { pid: record.pid ?? 0, startedAt: record.startedAt, draining: record.draining ?? [] };
}

const isAlive = ({ pid, startedAt }: ProcessId): boolean =>
  startedAt !== undefined && readStartTime(pid) === startedAt;

function kill(agent: ProcessId): void {
  if (isAlive(agent)) sendSignal(agent.pid, 'SIGKILL');
}

/**
 * Makes this process the only agent that manages the server's instances. The previous agent is killed
 * unless `release` returns true, which means that it has given up the instances and the directory.
 */
export async function replacePreviousAgent(
  folder: string,
  release: () => Promise<boolean> = async () => false,
): Promise<FileLock> {
  const writeRecord = (record: AgentRecord): void =>
    overwriteInPlace(join(folder, 'agent.json'), JSON.stringify(record));
  const { draining: earlier, ...previous } = readAgentRecord(folder);
  // Check that the file is writable first. If this agent killed its predecessor and then failed, no
  // agent would remain to stop the running services.
  writeRecord({ ...previous, draining: earlier });
  if (!(await release())) {
    kill(previous);
    while (isAlive(previous)) await wait(10);
  }
  const lock = await lockFolder(folder);
  const draining = [previous, ...earlier].filter(isAlive);
  for (const oldest of draining.splice(drainingAgentsMax)) kill(oldest);
  writeRecord({ pid: process.pid, startedAt: readStartTime(process.pid), draining });
  return lock;
}

/** The lock also detects an agent in another PID namespace, which cannot be found by its PID. */
async function lockFolder(folder: string): Promise<FileLock> {
  const deadlineMs = performance.now() + lockTimeoutMs;
  for (;;) {
    const lock = tryLock(folder, 'exclusive');
    if (lock !== undefined) return lock;
    if (performance.now() > deadlineMs) {
      throw new StartupError(
        `${folder} is in use by another agent, probably in another container; stop that agent`,
      );
    }
    await wait(10);
  }
}

/** Whether the agent that last started in this directory still exists. It may be paused. */
export const isAgentAlive = (folder: string): boolean => isAlive(readAgentRecord(folder));

export const killAgent = (folder: string): void => kill(readAgentRecord(folder));

/** Ends the earlier agents, with the connections that they still forward. */
export function killDrainingAgents(folder: string): void {
  for (const agent of readAgentRecord(folder).draining) kill(agent);
}

export function loadAgentState(folder: string): AgentStateStore {
  const path = join(folder, 'memory.json');
  return {
    boot: readBootId(),
    savedState: readJson(path) as AgentState | undefined,
    keepMemory: memory => {
      try {
        overwriteInPlace(path, JSON.stringify(memory));
      } catch (error) {
        // The watchdog would enforce the outdated lease, and kill instances that may run.
        rmSync(path, { force: true });
        throw error;
      }
    },
  };
}

export function readJson(path: string): unknown {
  try {
    return JSON.parse(readFileSync(path, 'utf8'));
  } catch {
    return undefined;
  }
}

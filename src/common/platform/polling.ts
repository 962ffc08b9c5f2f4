import { system, type Timer } from './system.ts';

/*
 * One timer for the periodic checks of a process. Waking an idle process costs more than most checks
 * do, so they run at multiples of their intervals, where many of them coincide.
 */

type Poll = { readonly intervalMs: number; readonly run: () => void; dueAtMs: number };

const polls = new Set<Poll>();
let timer: Timer | undefined;
let timerDueAtMs = Number.POSITIVE_INFINITY;

/** A late run is followed by at least half an interval. */
const findNextMultipleMs = (intervalMs: number): number =>
  intervalMs * Math.ceil(system.now() / intervalMs + 0.5);

/**
 * Calls `run` every `intervalMs`, first after half to one and a half intervals. It does not keep the
 * process alive. Returns a function that stops it.
 */
export function startPolling(intervalMs: number, run: () => void): () => void {
  const poll = { intervalMs, run, dueAtMs: findNextMultipleMs(intervalMs) };
  polls.add(poll);
  if (poll.dueAtMs < timerDueAtMs) setTimer(poll.dueAtMs);
  return () => {
    polls.delete(poll);
    if (polls.size === 0) setTimer(Number.POSITIVE_INFINITY);
  };
}

/** For the end of a simulation, whose servers would leave their polls to the next one. */
export function stopAllPolls(): void {
  polls.clear();
  setTimer(Number.POSITIVE_INFINITY);
}

function setTimer(dueAtMs: number): void {
  system.clearTimeout(timer);
  timerDueAtMs = dueAtMs;
  if (dueAtMs === Number.POSITIVE_INFINITY) return;
  const delayMs = Math.max(1, Math.ceil(dueAtMs - system.now()));
  timer = system.setTimeout(runDuePolls, delayMs).unref();
}

function runDuePolls(): void {
  // A timer can fire a millisecond early.
  const nowMs = Math.max(timerDueAtMs, system.now());
  let nextDueAtMs = Number.POSITIVE_INFINITY;
  const duePolls: Poll[] = [];
  for (const poll of polls) {
    if (poll.dueAtMs <= nowMs) {
      duePolls.push(poll);
      poll.dueAtMs = findNextMultipleMs(poll.intervalMs);
    }
    nextDueAtMs = Math.min(nextDueAtMs, poll.dueAtMs);
  }
  setTimer(nextDueAtMs);
  for (const poll of duePolls) if (polls.has(poll)) poll.run();
}

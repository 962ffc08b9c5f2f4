import { setTimeout as wait } from 'node:timers/promises';
import type { InstanceLogs, LogSelector } from './instance-logs.ts';
import { LogReader } from './log-reader.ts';

/** One line of an instance's log. */
export type LogLine = { readonly instance: string; readonly line: string };

const pollIntervalMs = 250;

/**
 * Streams the last lines of each instance as newline-delimited JSON. When following, it continues
 * with new lines, including those of instances that start later.
 */
export async function* streamLogs(
  logs: InstanceLogs,
  selector: LogSelector,
  { tail, follows: shouldFollow }: { readonly tail: number; readonly follows: boolean },
): AsyncGenerator<string> {
  const readers = new Map<string, LogReader>();
  for (const instance of logs.find(selector)) {
    const reader = new LogReader(logs.logPath(instance));
    readers.set(instance, reader);
    const lines = reader.tail(tail);
    yield toJsonLines(instance, shouldFollow ? lines : [...lines, ...reader.partialLine()]);
  }
  while (shouldFollow) {
    for (const instance of logs.find(selector)) {
      const reader = readers.get(instance) ?? new LogReader(logs.logPath(instance));
      readers.set(instance, reader);
      yield toJsonLines(instance, reader.readNew());
    }
    await wait(pollIntervalMs);
    // Yield even when idle, because the generator can only be cancelled at a yield.
    yield '';
  }
}

const toJsonLines = (instance: string, lines: readonly string[]): string =>
  lines.map(line => `${JSON.stringify({ instance, line } satisfies LogLine)}\n`).join('');

import { setTimeout as wait } from 'node:timers/promises';
import type { InstanceLogs, LogSelector } from './instance-logs.ts';
import { isInPeriod, LogReader, type Period, type TimedLine } from './log-reader.ts';

/** One line of an instance's log. */
export type LogLine = {
  readonly instance: string;
  readonly line: string;
  readonly service?: string | undefined;
  readonly atMs?: number;
};

const pollIntervalMs = 250;

/**
 * Streams the last lines of each instance as newline-delimited JSON. When following, it continues
 * with new lines, including those of instances that start later.
 */
export async function* streamLogs(
  logs: InstanceLogs,
  selector: LogSelector,
  {
    tail,
    follows: shouldFollow,
    ...period
  }: Period & { readonly tail: number; readonly follows: boolean },
): AsyncGenerator<string> {
  const toJsonLines = (instance: string, lines: readonly TimedLine[]): string =>
    lines
      .filter(line => isInPeriod(line, period))
      .map(line => `${JSON.stringify(toLogLine(instance, logs.listServices(instance), line))}\n`)
      .join('');
  const readers = new Map<string, LogReader>();
  for (const instance of logs.find(selector)) {
    const reader = new LogReader(logs.logPath(instance));
    readers.set(instance, reader);
    const lines = reader.tail(tail, period);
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

function toLogLine(
  instance: string,
  services: readonly string[],
  { text: line, atMs }: TimedLine,
): LogLine {
  // The containers of a unit label their lines. Its processes share one file, and cannot be told apart.
  const service = services.find(name => services.length > 1 && line.startsWith(`${name} | `));
  return { instance, line, service: service ?? services.join(), atMs };
}

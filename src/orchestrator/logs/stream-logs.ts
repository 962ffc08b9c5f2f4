import { setTimeout as wait } from 'node:timers/promises';
import type { InstanceOutputs, OutputChoice } from './instance-logs.ts';
import { OutputReader } from './log-reader.ts';

/** A line that an instance has written. */
export type OutputLine = { readonly instance: string; readonly line: string };

const lookEveryMs = 250;

/**
 * The last lines of each instance, one JSON text a line; then what comes, when somebody follows,
 * also of instances that begin later.
 */
export async function* tellOutputs(
  outputs: InstanceOutputs,
  choice: OutputChoice,
  { tail, follows }: { readonly tail: number; readonly follows: boolean },
): AsyncGenerator<string> {
  const readers = new Map<string, OutputReader>();
  for (const instance of outputs.find(choice)) {
    const reader = new OutputReader(outputs.pathOf(instance));
    readers.set(instance, reader);
    const lines = reader.last(tail);
    yield written(instance, follows ? lines : [...lines, ...reader.rest()]);
  }
  while (follows) {
    for (const instance of outputs.find(choice)) {
      const reader = readers.get(instance) ?? new OutputReader(outputs.pathOf(instance));
      readers.set(instance, reader);
      yield written(instance, reader.more());
    }
    await wait(lookEveryMs);
    // Whoever has gone is noticed by this alone.
    yield '';
  }
}

const written = (instance: string, lines: readonly string[]): string =>
  lines.map(line => `${JSON.stringify({ instance, line } satisfies OutputLine)}\n`).join('');

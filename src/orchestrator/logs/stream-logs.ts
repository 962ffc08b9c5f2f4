import { setTimeout as wait } from 'node:timers/promises';
import type { InstanceOutputs, OutputChoice } from './instance-logs.ts';
import { OutputReader } from './log-reader.ts';

/** One line of an instance's log. */
export type OutputLine = { readonly instance: string; readonly line: string };

const lookEveryMs = 250;

/**
 * Streams the last lines of each instance as newline-delimited JSON. When following, it continues
 * with new lines, including those of instances that start later.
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
    // Yield even when idle, because the generator can only be cancelled at a yield.
    yield '';
  }
}

const written = (instance: string, lines: readonly string[]): string =>
  lines.map(line => `${JSON.stringify({ instance, line } satisfies OutputLine)}\n`).join('');

import { readFileSync } from 'node:fs';
import type { Socket } from 'node:net';
import { bindLibcFunction } from './libc.ts';

/** Descriptors kept for files, outgoing connections and the listeners' spare connections. */
const [keptMin, keptMax, keptFraction] = [384, 2048, 1 / 8];

/**
 * Counts the accepted connections of all listeners against the process's limit on open files. If
 * clients could use them all, the next log segment or vote could not be written.
 */
export class DescriptorBudget {
  readonly max: number;
  #count = 0;

  constructor(openFilesMax: number) {
    const keptCount = Math.max(keptMin, Math.min(keptMax, keptFraction * openFilesMax));
    this.max = Math.floor(Math.max(openFilesMax / 2, openFilesMax - keptCount));
  }

  get count(): number {
    return this.#count;
  }

  get isUsedUp(): boolean {
    return this.#count >= this.max;
  }

  /** Counts the socket until it closes. */
  track(socket: Socket): void {
    this.#count += 1;
    socket.once('close', () => {
      this.#count -= 1;
    });
  }
}

let processBudget: DescriptorBudget | undefined;

/** Returns the budget of this process. It is unlimited on Windows. */
export function getDescriptorBudget(): DescriptorBudget {
  processBudget ??= new DescriptorBudget(readOpenFilesMax());
  return processBudget;
}

export function readOpenFilesMax(): number {
  try {
    if (process.platform === 'darwin') return bindLibcFunction('int getdtablesize()').call();
    const limits = readFileSync('/proc/self/limits', 'latin1');
    return Number(/^Max open files +(\d+)/m.exec(limits)?.[1] ?? Number.POSITIVE_INFINITY);
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}

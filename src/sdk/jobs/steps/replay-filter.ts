import { isDeepStrictEqual } from 'node:util';
import { toStoredLine } from '../worker/log-writer.ts';
import type { StepLink } from './step-runner.ts';

/** How far this run has got: the steps that it has asked for, and whether it has run one. */
type Position = { readonly callCount: number; readonly hasRunStep: boolean };

/** Leaves out the log lines and progress that an earlier run of the handler has reported. */
export class ReplayFilter {
  readonly #link: StepLink;
  readonly #getPosition: () => Position;
  readonly #highestOrder: number;
  readonly #hasOpenStep: boolean;
  /** How often this run has logged each line. */
  readonly #lineCounts = new Map<string, number>();
  #lineCount = 0;
  #storedLines: Promise<readonly string[]> | undefined;

  constructor(link: StepLink, getPosition: () => Position) {
    const orders = [...link.history.values()].map(({ order }) => order);
    this.#link = link;
    this.#getPosition = getPosition;
    this.#highestOrder = Math.max(0, ...orders);
    this.#hasOpenStep = orders.includes(0);
  }

  /** Calls `write` unless the line is a repeat, whose number is its position among this run's lines. */
  log(line: string, write: () => Promise<number>): Promise<number> {
    const text = toStoredLine(line);
    const phase = this.#getPhase();
    // A new line must not overtake one that waits for the stored log.
    if (phase === 'new') return this.#storedLines?.then(write) ?? write();
    const count = (this.#lineCounts.get(text) ?? 0) + 1;
    this.#lineCounts.set(text, count);
    this.#lineCount += 1;
    const number = this.#lineCount;
    if (phase === 'repeated') return Promise.resolve(number);
    // Without the log, a repeated line is better than a missing one.
    this.#storedLines ??= this.#link.channel.readLog().catch(() => []);
    return this.#storedLines.then(lines =>
      lines.filter(stored => stored === text).length < count ? write() : number,
    );
  }

  isRepeatedProgress(value: unknown): boolean {
    const phase = this.#getPhase();
    if (phase !== 'unknown') return phase === 'repeated';
    return this.#hasOpenStep || isDeepStrictEqual(value, this.#link.job.progress);
  }

  /** After the last stored step, the steps do not tell how far the previous run got. */
  #getPhase(): 'repeated' | 'unknown' | 'new' {
    const { history, turns } = this.#link;
    const { callCount, hasRunStep } = this.#getPosition();
    if (history.size === 0 || hasRunStep || turns.highestOrder > this.#highestOrder) return 'new';
    return turns.highestOrder < this.#highestOrder || callCount < history.size
      ? 'repeated'
      : 'unknown';
  }
}

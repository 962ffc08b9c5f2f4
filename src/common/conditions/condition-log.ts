import { startPolling } from '../platform/polling.ts';
import { type ActiveCondition, identifyCondition } from './condition.ts';

type WriteLine = (level: 'error' | 'warn' | 'info', text: string) => void;

const pollIntervalMs = 2000;
/** A condition that lasts is logged again after this long, so that it survives log rotation. */
const repeatAfterMs = 60 * 60_000;

/** Logs each condition when it begins and when it ends. */
export class ConditionLog {
  readonly #write: WriteLine;
  readonly #logged = new Map<string, { condition: ActiveCondition; atMs: number }>();

  constructor(write: WriteLine) {
    this.#write = write;
  }

  update(conditions: readonly ActiveCondition[], nowMs: number): void {
    const current = new Map(conditions.map(condition => [identifyCondition(condition), condition]));
    for (const [identity, { condition }] of this.#logged) {
      if (current.has(identity)) continue;
      this.#logged.delete(identity);
      this.#write('info', `condition ${condition.code} has ended`);
    }
    for (const [identity, condition] of current) {
      const { code, severity, cause, remedy } = condition;
      const logged = this.#logged.get(identity);
      if (logged?.condition.severity === severity && nowMs - logged.atMs < repeatAfterMs) continue;
      this.#logged.set(identity, { condition, atMs: nowMs });
      this.#write(
        severity === 'error' ? 'error' : 'warn',
        `condition ${code}: ${cause}. ${remedy}`,
      );
    }
  }
}

/** Logs the changes of `list` until the returned function is called. */
export function logConditions(
  list: () => readonly ActiveCondition[],
  write: WriteLine,
): () => void {
  const log = new ConditionLog(write);
  return startPolling(pollIntervalMs, () => log.update(list(), performance.now()));
}

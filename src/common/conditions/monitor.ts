import { type ActiveCondition, type ConditionReport, toActiveCondition } from './condition.ts';

/** Returns the conditions that hold now. It runs every few seconds, so it must be cheap. */
export type ConditionSource = () => readonly ConditionReport[];

/** Collects the conditions of one server or gateway. */
export class ConditionMonitor {
  readonly #ownServers: readonly string[];
  readonly #sources: ConditionSource[] = [];

  /** `ownServer` is the server in this process, if any. */
  constructor(ownServer: string | undefined) {
    this.#ownServers = ownServer === undefined ? [] : [ownServer];
  }

  addSource(source: ConditionSource): void {
    this.#sources.push(source);
  }

  list(): ActiveCondition[] {
    return this.#sources
      .flatMap(source => source())
      .map(report => toActiveCondition(report, this.#ownServers));
  }
}

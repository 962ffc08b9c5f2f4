import type { ConditionReport } from '../conditions/condition.ts';
import { mebibyte } from '../types.ts';

export type CallDescription = {
  /** The client's address, and its user or token ID if it has one. */
  readonly caller: string;
  /** The route or the gRPC method, without keys or other names, which may be confidential. */
  readonly request: string;
};

const actions = { cutOff: 'disconnected stalled', delayed: 'delayed or refused' } as const;
type Action = keyof typeof actions;
type Incident = CallDescription & { readonly action: Action; count: number; lastAtMs: number };

/** How long the condition lasts after the latest incident. */
const reportedForMs = 30_000;
const incidentsMax = 256;

/** Counts the calls that the buffer budget has cut off or delayed, by caller and kind of request. */
export class IncidentLog {
  /** Ordered by their latest occurrence. */
  readonly #incidents = new Map<string, Incident>();

  record(action: Action, call: CallDescription, nowMs = performance.now()): void {
    const key = `${action} ${call.caller} ${call.request}`;
    const previous = this.#incidents.get(key);
    const count = previous !== undefined && isRecent(previous, nowMs) ? previous.count : 0;
    this.#incidents.delete(key);
    this.#incidents.set(key, { ...call, action, count: count + 1, lastAtMs: nowMs });
    const [oldestKey = ''] = this.#incidents.keys();
    if (this.#incidents.size > incidentsMax) this.#incidents.delete(oldestKey);
  }

  /** Reports the most frequent recent incident of each action. */
  report(owner: string, budgetBytes: number, nowMs = performance.now()): ConditionReport[] {
    const incidents = [...this.#incidents.values()]
      .filter(incident => isRecent(incident, nowMs))
      .sort((a, b) => b.count - a.count);
    return Object.entries(actions).flatMap(([action, verb]) => {
      const incident = incidents.find(other => other.action === action);
      if (incident === undefined) return [];
      const { request, caller, count } = incident;
      const cause =
        `${owner} has used up its ${Math.round(budgetBytes / mebibyte)} MiB of client buffers, ` +
        `and ${verb} calls of ${request} from ${caller} (${count.toLocaleString('en-US')} so far)`;
      return [{ code: 'buffersFull', cause }];
    });
  }
}

const isRecent = ({ lastAtMs }: Incident, nowMs: number): boolean =>
  nowMs - lastAtMs < reportedForMs;

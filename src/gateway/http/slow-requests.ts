import type { ClusterClient } from '../../client/cluster-client.ts';
import type { Exchange } from './exchange.ts';

export const defaultSlowRequestMs = 1000;
/** The log gets a burst of this many lines, and then one line per interval. */
const [burstLines, lineIntervalMs] = [5, 10_000];
const traceTimeoutMs = 1000;

type SlowRequestOptions = {
  readonly thresholdMs: number;
  readonly client: Pick<ClusterClient, 'leader' | 'describe'>;
  readonly warn: (message: string) => void;
  readonly nowMs?: () => number;
};

/** Logs one line for a slow request, which says where its time went. Long polls are exempt. */
export class SlowRequestLog {
  readonly #options: SlowRequestOptions;
  readonly #nowMs: () => number;
  #count = 0;
  #suppressedCount = 0;
  /** The time at which a full burst is allowed again. */
  #refilledAtMs = 0;

  constructor(options: SlowRequestOptions) {
    this.#options = options;
    this.#nowMs = options.nowMs ?? (() => performance.now());
  }

  /** The number of slow requests, including those that the rate limit kept out of the log. */
  get count(): number {
    return this.#count;
  }

  /** Call it when the response is ready. `startedAtMs` is when the request left the queue. */
  observe(ctx: Exchange, route: string, arrivedAtMs: number, startedAtMs: number): void {
    const nowMs = this.#nowMs();
    const isSlow = nowMs - arrivedAtMs >= this.#options.thresholdMs;
    if (!isSlow || ctx.state.isLongPoll === true) return;
    this.#count += 1;
    if (this.#refilledAtMs - nowMs > (burstLines - 1) * lineIntervalMs) {
      this.#suppressedCount += 1;
      return;
    }
    this.#refilledAtMs = Math.max(this.#refilledAtMs, nowMs) + lineIntervalMs;
    const line = formatRequest(ctx, route, { arrivedAtMs, startedAtMs, nowMs });
    const suffix =
      this.#suppressedCount > 0 ? `; ${this.#suppressedCount} earlier ones were not logged` : '';
    this.#suppressedCount = 0;
    this.#trace(ctx.state.logIndex)
      .then(trace => this.#options.warn(`${line}${trace}${suffix}`))
      .catch((error: Error) => process.emitWarning(error));
  }

  /** Asks the leader how long the write's log entry took. Returns '' if it does not know. */
  async #trace(tracedIndex: number | undefined): Promise<string> {
    const { client } = this.#options;
    const { leader } = client;
    if (leader === undefined) return '; no leader is known';
    if (tracedIndex === undefined) return '';
    const description = await client
      .describe(leader, traceTimeoutMs, { tracedIndex })
      .catch(() => undefined);
    const times = description?.telemetry?.tracedEntry;
    if (!times) return '';
    return (
      `; after ${leader} appended entry ${tracedIndex}, it was synced in ` +
      `${formatMs(times.durableMs)}, committed in ${formatMs(times.committedMs)} and applied in ` +
      formatMs(times.appliedMs)
    );
  }
}

type RequestTimes = Readonly<Record<'arrivedAtMs' | 'startedAtMs' | 'nowMs', number>>;

/** Names the route, not the URL, because keys and other names may be confidential. */
function formatRequest(
  ctx: Exchange,
  route: string,
  { arrivedAtMs, startedAtMs, nowMs }: RequestTimes,
): string {
  const { requestId, endsAtMs = nowMs, timeLeftMs } = ctx.state;
  const handledAtMs = timeLeftMs === undefined ? nowMs : endsAtMs - timeLeftMs;
  const phases = [
    `queued ${formatMs(startedAtMs - arrivedAtMs)}`,
    `admission and upload ${formatMs(handledAtMs - startedAtMs)}`,
    `cluster ${formatMs(nowMs - handledAtMs)}`,
  ];
  return (
    `slow request ${requestId}: ${ctx.method} ${route} returned ${ctx.status} ` +
    `after ${formatMs(nowMs - arrivedAtMs)} (${phases.join(', ')})`
  );
}

const formatMs = (ms: number): string => `${Math.max(0, Math.round(ms))} ms`;

import { GrowingTimeout } from '../../common/platform/growing-timeout.ts';
import { system } from '../../common/platform/system.ts';
import type { DescribeServerReply__Output as DescribeReply } from '../../transport/generated/gossipraft/DescribeServerReply.ts';
import type { ServerConnection } from './server-connection.ts';

/** The first time limit of a request, in addition to its long poll. */
const responseTimeoutMs = 1000;
/** How long a reply that no search has seen is kept for the next one. */
const keptMs = 2000;

/**
 * Asks one server whether it leads. A search does not wait for a silent server, but the request runs
 * on and counts in a later search. A slow leader is thus found, and a dead one delays nothing.
 */
export class LeaderProbe {
  readonly #connection: ServerConnection;
  readonly #shouldKeep: (reply: DescribeReply) => boolean;
  readonly #timeout = new GrowingTimeout(responseTimeoutMs);
  #pending: Promise<DescribeReply> | undefined;
  #kept: { readonly reply: DescribeReply; readonly untilMs: number } | undefined;

  constructor(connection: ServerConnection, shouldKeep: (reply: DescribeReply) => boolean) {
    this.#connection = connection;
    this.#shouldKeep = shouldKeep;
  }

  ask(longPollMs: number): Promise<DescribeReply> {
    const kept = this.#kept;
    this.#kept = undefined;
    if (kept !== undefined && system.now() < kept.untilMs) return Promise.resolve(kept.reply);
    this.#pending ??= this.#send(longPollMs).finally(() => {
      this.#pending = undefined;
    });
    return this.#pending;
  }

  async #send(longPollMs: number): Promise<DescribeReply> {
    const options = { isBrief: true, leadsWithinMs: longPollMs };
    const { path } = this.#connection;
    const earlierReply = path.probeReply;
    const reply = await this.#timeout
      .run(timeoutMs => this.#connection.describe(longPollMs + timeoutMs, options))
      .catch((error: unknown) => {
        // A change of path cancels the request, but its probe has just asked the same question.
        if (path.probeReply === undefined || path.probeReply === earlierReply) throw error;
        return path.probeReply;
      });
    if (this.#shouldKeep(reply)) this.#kept = { reply, untilMs: system.now() + keptMs };
    return reply;
  }
}

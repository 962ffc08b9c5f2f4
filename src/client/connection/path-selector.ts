import { randomBytes } from 'node:crypto';
import { GrowingTimeout } from '../../common/platform/growing-timeout.ts';
import { system, type Timer } from '../../common/platform/system.ts';
import type { DescribeServerReply__Output as DescribeReply } from '../../transport/generated/gossipraft/DescribeServerReply.ts';
import { paddingBytes } from '../../transport/wire/chunks.ts';
import type { Channel, ChannelPool } from './channel-pool.ts';
import type { ChannelAccess, Relays } from './tunnel.ts';

/** A probe includes the handshakes with each relay and the server. */
const probeTimeoutMs = 2000;
/** The shortest time between two probes of one path. */
const probeIntervalMs = 500;
const returnIntervalMs = 2000;
/** A change of path interrupts calls, so a link that comes and goes must not cause one each time. */
const returnProbes = 3;

/** A chunk of this size leaves the process only on a path that works. */
const uploadMinBytes = 128 * 1024;
/** The kernel may need this long to send the rest of an upload, and probes wait behind that. */
const uploadDrainMs = 4000;

/** Moves the channels of a server to relays while it is out of reach, and back when it is not. */
export class PathSelector {
  /** The server's response to the probe that chose the current path. */
  probeReply: DescribeReply | undefined;
  readonly #pool: ChannelPool;
  readonly #access: ChannelAccess;
  readonly #timeout = new GrowingTimeout(probeTimeoutMs);
  /** The earliest time of the next probe of each path. */
  readonly #nextProbeMs = new Map<string, number>();
  readonly #probing = new Set<Channel>();
  #returnTimer: Timer | undefined;
  #isClosed = false;
  #uploadingUntilMs = 0;

  constructor(pool: ChannelPool, access: ChannelAccess) {
    this.#pool = pool;
    this.#access = access;
  }

  /** The members through which the server is reached. */
  get relays(): Relays {
    return this.#pool.relays;
  }

  /** Keeps the path while an upload moves on it, because a change would start that again. */
  recordSent(sizeBytes: number): void {
    if (sizeBytes >= uploadMinBytes) this.#uploadingUntilMs = system.now() + uploadDrainMs;
  }

  /** Changes to a path if the server responds there first. A server that is only slow keeps its path. */
  async tryPath(relays: Relays): Promise<void> {
    if (system.now() < this.#uploadingUntilMs) return;
    const key = relays.map(({ id }) => id).join();
    if (system.now() < (this.#nextProbeMs.get(key) ?? 0)) return;
    this.#nextProbeMs.set(key, Number.POSITIVE_INFINITY);
    const { responseCount } = this.#pool;
    await this.#probe(relays, () => this.#pool.responseCount === responseCount);
    this.#nextProbeMs.set(key, system.now() + probeIntervalMs);
  }

  close(): void {
    this.#isClosed = true;
    system.clearTimeout(this.#returnTimer);
    for (const { client } of this.#probing) client.close();
  }

  /** Each probe has a new connection, because TCP's backoff would hide a healed link for minutes. */
  #scheduleReturn(successCount: number): void {
    system.clearTimeout(this.#returnTimer);
    if (this.#isClosed || this.#pool.relays.length === 0) return;
    this.#returnTimer = system
      .setTimeout(async () => {
        const isDue = (): boolean =>
          successCount + 1 >= returnProbes && !this.#pool.hasUnrepeatableCall;
        this.#scheduleReturn((await this.#probe([], isDue)) ? successCount + 1 : 0);
      }, returnIntervalMs)
      .unref();
  }

  /** Resolves to whether the server responds on a path, which `shouldChange` can make the current one. */
  async #probe(relays: Relays, shouldChange: () => boolean): Promise<boolean> {
    if (this.#isClosed) return false;
    const [{ generation }, channel] = [this.#pool, this.#pool.connect(relays)];
    this.#probing.add(channel);
    const reply = await (relays.length === 0
      ? this.#describe(channel, probeTimeoutMs)
      : this.#timeout.run(timeoutMs => this.#describe(channel, timeoutMs))
    ).catch(() => undefined);
    const hasResponded = Boolean(reply?.description);
    this.#probing.delete(channel);
    if (hasResponded && !this.#isClosed && this.#pool.generation === generation && shouldChange()) {
      this.probeReply = reply;
      this.#pool.replaceChannels(channel);
      this.#scheduleReturn(0);
    } else channel.client.close();
    return hasResponded;
  }

  #describe({ client }: Channel, timeoutMs: number): Promise<DescribeReply | undefined> {
    const metadata = this.#access.createMetadata();
    metadata.set('padding-bin', randomBytes(paddingBytes));
    const request = { ...this.#access.getCluster(), isBrief: true };
    return new Promise((resolve, reject) =>
      client.describeServer(
        request,
        metadata,
        { deadline: system.wallNow() + timeoutMs },
        (error, reply) => (error ? reject(error) : resolve(reply)),
      ),
    );
  }
}

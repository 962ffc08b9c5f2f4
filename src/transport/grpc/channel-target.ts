import { isIP } from 'node:net';
import { experimental, Metadata, status } from '@grpc/grpc-js';
import { type Endpoint, parseAddress } from '../../common/addresses.ts';
import { nameResolver } from '../../common/dns/lookup.ts';
import { system } from '../../common/platform/system.ts';
import { toGrpcAddress } from './channel-options.ts';

/** A scheme of our own leaves the application's other gRPC channels alone. */
const scheme = 'gossip-raft';
/** A replaced container keeps its name but gets a new address, so this is short. */
const lookupIntervalMs = 500;

/** Returns the target of a gRPC channel, whose host name `nameResolver` will resolve. */
export function toChannelTarget(endpoint: Endpoint): string {
  const address = toGrpcAddress(endpoint);
  if (isIP(parseAddress(address).host) !== 0) return address;
  experimental.registerResolver(scheme, ChannelResolver);
  return `${scheme}:${address}`;
}

type Resolution = Parameters<experimental.ResolverListener>[0];

class ChannelResolver implements experimental.Resolver {
  readonly #endpoint: Endpoint;
  readonly #listener: experimental.ResolverListener;
  /** Set during a lookup and the pause after it. */
  #round: { isRepeatDue: boolean } | undefined;

  constructor({ path }: experimental.GrpcUri, listener: experimental.ResolverListener) {
    this.#endpoint = parseAddress(path);
    this.#listener = listener;
  }

  static getDefaultAuthority({ path }: experimental.GrpcUri): string {
    return path;
  }

  updateResolution(): void {
    if (this.#round === undefined) void this.#runRound();
    else this.#round.isRepeatDue = true;
  }

  /** An idle channel calls this too, and uses the resolver again later. */
  destroy(): void {
    this.#round = undefined;
  }

  async #runRound(): Promise<void> {
    const round = { isRepeatDue: false };
    this.#round = round;
    const resolution = await resolveEndpoint(this.#endpoint);
    if (this.#round !== round) return;
    round.isRepeatDue = !resolution.ok;
    this.#listener(resolution, {}, null, '');
    await new Promise<void>(resolve => system.setTimeout(resolve, lookupIntervalMs).unref());
    if (this.#round !== round) return;
    this.#round = undefined;
    if (round.isRepeatDue) this.updateResolution();
  }
}

async function resolveEndpoint({ host, port }: Endpoint): Promise<Resolution> {
  try {
    const found = await nameResolver.resolve(host);
    const value = found.map(({ address }) => ({ addresses: [{ host: address, port }] }));
    return { ok: true, value };
  } catch (error) {
    const { message: details } = error as Error;
    return { ok: false, error: { code: status.UNAVAILABLE, details, metadata: new Metadata() } };
  }
}

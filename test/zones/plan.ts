import type { HttpLoad } from '../bench/http-load.ts';
import type { LinkSpec } from './zone-link.ts';

export const zones = ['a', 'b', 'c'] as const;
export const serversPerZone = 3;
/** Cross-zone links have a one-way delay of 30 ms and a bandwidth of 50 Mbit/s. */
export const linkSpec: LinkSpec = { delayMs: 30, bytesPerMs: 6250 };
export const objectBytes = 4096;

export const loads = {
  /** Long enough for every follower to change its sync source twice. */
  warmUp: { clients: 40, count: 3000, perSecond: 200 },
  steady: { clients: 40, count: 3000, perSecond: 200 },
  /** A closed loop with enough clients to saturate the links. */
  most: { clients: 256, count: 10_000 },
} as const satisfies Readonly<Record<string, HttpLoad>>;

/** Results of one load. Byte counts are cross-zone traffic per put. */
export type ZoneMetrics = {
  readonly rate: number;
  readonly p50: number;
  readonly p99: number;
  readonly crossedBytes: number;
  /** The part of `crossedBytes` sent from the leader's zone. */
  readonly leaderBytes: number;
};

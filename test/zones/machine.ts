import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { buildRequests } from '../bench/gossip-raft-target.ts';
import { type HttpLoad, sendAll } from '../bench/http-load.ts';
import { summarizeLatencies } from '../bench/metrics.ts';
import { until } from '../fixtures/until.ts';
import { createNetwork, inNamespace, serverAddress } from '../partitions/network.ts';
import { type ServerStatus, serverPort, startGossipRaft } from '../partitions/systems.ts';
import { linkSpec, loads, objectBytes, serversPerZone, type ZoneMetrics, zones } from './plan.ts';
import { startZoneProxy, ZoneLink } from './zone-link.ts';

/*
 * Started by `run.ts` in isolated namespaces. Runs servers in three zones and routes cross-zone
 * traffic through proxies that delay, throttle and count it.
 */

const [, , depthMax, folder = ''] = process.argv;
const ids = zones.flatMap(zone =>
  Array.from({ length: serversPerZone }, (_, index) => `${zone}${index}`),
);
const zoneOf = (id: string): string => id.slice(0, 1);
const links: ReadonlyMap<string, ZoneLink> = new Map(
  zones.flatMap(from => zones.map(to => [`${from} ${to}`, new ZoneLink(linkSpec)] as const)),
);
const linkBetween = (from: string, to: string): ZoneLink =>
  links.get(`${zoneOf(from)} ${zoneOf(to)}`) as ZoneLink;

/** Transparently redirects a server's cross-zone connections to the proxies, using DNAT. */
function redirectCrossZone(from: string, firstPort: number): void {
  const rules = ids.flatMap((to, index) => {
    if (zoneOf(from) === zoneOf(to)) return [];
    const [host, port] = [serverAddress(index), firstPort + index];
    startZoneProxy(
      port,
      { host, port: serverPort },
      { outbound: linkBetween(from, to), inbound: linkBetween(to, from) },
    );
    return `ip daddr ${host} tcp dport ${serverPort} dnat to ${bridgeAddress}:${port}`;
  });
  const chain = ['type nat hook output priority -100;', ...rules].join('\n');
  const table = `table ip zones {\nchain out {\n${chain}\n}\n}`;
  const [program, args] = inNamespace(from, ['nft', table]);
  execFileSync(program, args);
}

const bridgeAddress = '10.77.0.1';
const firstPort = 20_000;
await createNetwork(ids);
for (const [index, id] of ids.entries()) redirectCrossZone(id, firstPort + index * ids.length);
const limits = { pullDepthMax: Number(depthMax) };
const system = startGossipRaft(ids, 0, folder, { limits });

let statuses: readonly ServerStatus[] = [];
const currentLeader = (): string | undefined => statuses.find(({ isLeader }) => isLeader)?.id;
await until('all servers to follow one leader', async () => {
  statuses = await system.statuses().catch(() => []);
  const isAgreed = statuses.every(({ leader }) => leader === currentLeader());
  return statuses.length === ids.length && currentLeader() !== undefined && isAgreed;
});

const requests = buildRequests({ type: 'put', objects: 1, bytes: objectBytes }, system.url);
const crossZoneBytes = (from?: string): number =>
  [...links]
    .filter(([name]) => from === undefined || name.startsWith(from))
    .reduce((sum, [, { byteCount }]) => sum + byteCount, 0);

async function measure(load: HttpLoad): Promise<ZoneMetrics> {
  const leader = currentLeader() ?? '';
  const before = [crossZoneBytes(), crossZoneBytes(zoneOf(leader))] as const;
  const { seconds, microseconds } = await sendAll(requests, load);
  const perPut = (now: number, then: number): number => (now - then) / load.count;
  const { p50 = Number.NaN, p99 = Number.NaN } = summarizeLatencies(microseconds);
  return {
    ...{ rate: load.count / seconds, p50, p99 },
    crossedBytes: perPut(crossZoneBytes(), before[0]),
    leaderBytes: perPut(crossZoneBytes(zoneOf(leader)), before[1]),
  };
}

// Give the followers time to settle on their sync sources, which they change only rarely.
await measure(loads.warmUp);
if (crossZoneBytes() === 0) throw new Error('no traffic passed through the cross-zone proxies');
const metrics = { steady: await measure(loads.steady), most: await measure(loads.most) };
writeFileSync(join(folder, 'figures.json'), JSON.stringify(metrics));
process.exit();

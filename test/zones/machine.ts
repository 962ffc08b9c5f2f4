import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { latenciesOf } from '../bench/figures.ts';
import { type HttpLoad, sendAll } from '../bench/http-load.ts';
import { requestsFor } from '../bench/own-side.ts';
import { until } from '../fixtures/until.ts';
import { addressOf, inNetworkOf, openLaboratory } from '../partitions/laboratory.ts';
import { serverPort, startOurs, type Word } from '../partitions/systems.ts';
import { type Figures, line, loads, objectBytes, perZone, zones } from './plan.ts';
import { openDoor, Way } from './way.ts';

/*
 * Started by `run.ts` in isolated namespaces. Runs servers in three zones and routes cross-zone
 * traffic through proxies that delay, throttle and count it.
 */

const [, , depthMax, folder = ''] = process.argv;
const ids = zones.flatMap(zone => Array.from({ length: perZone }, (_, place) => `${zone}${place}`));
const zoneOf = (id: string): string => id.slice(0, 1);
const ways: ReadonlyMap<string, Way> = new Map(
  zones.flatMap(from => zones.map(to => [`${from} ${to}`, new Way(line)] as const)),
);
const wayOf = (from: string, to: string): Way => ways.get(`${zoneOf(from)} ${zoneOf(to)}`) as Way;

/** Transparently redirects a server's cross-zone connections to the proxies, using DNAT. */
function divert(from: string, firstPort: number): void {
  const rules = ids.flatMap((to, place) => {
    if (zoneOf(from) === zoneOf(to)) return [];
    const [host, port] = [addressOf(place), firstPort + place];
    openDoor(port, { host, port: serverPort }, { there: wayOf(from, to), back: wayOf(to, from) });
    return `ip daddr ${host} tcp dport ${serverPort} dnat to ${laboratoryHost}:${port}`;
  });
  const chain = ['type nat hook output priority -100;', ...rules].join('\n');
  const table = `table ip zones {\nchain out {\n${chain}\n}\n}`;
  const [program, words] = inNetworkOf(from, ['nft', table]);
  execFileSync(program, words);
}

const laboratoryHost = '10.77.0.1';
const firstPort = 20_000;
await openLaboratory(ids);
for (const [place, id] of ids.entries()) divert(id, firstPort + place * ids.length);
const limits = { pullDepthMax: Number(depthMax) };
const system = startOurs(ids, 0, folder, { limits });

let words: readonly Word[] = [];
const leaderOf = (): string | undefined => words.find(({ isLeader }) => isLeader)?.id;
await until('all servers to follow one leader', async () => {
  words = await system.words().catch(() => []);
  const isOne = words.every(({ leader }) => leader === leaderOf());
  return words.length === ids.length && leaderOf() !== undefined && isOne;
});

const requests = requestsFor({ type: 'put', objects: 1, bytes: objectBytes }, system.url);
const crossed = (from?: string): number =>
  [...ways]
    .filter(([name]) => from === undefined || name.startsWith(from))
    .reduce((sum, [, { byteCount }]) => sum + byteCount, 0);

async function measure(load: HttpLoad): Promise<Figures> {
  const leader = leaderOf() ?? '';
  const before = [crossed(), crossed(zoneOf(leader))] as const;
  const { seconds, microseconds } = await sendAll(requests, load);
  const perPut = (now: number, then: number): number => (now - then) / load.count;
  const { p50 = Number.NaN, p99 = Number.NaN } = latenciesOf(microseconds);
  return {
    ...{ rate: load.count / seconds, p50, p99 },
    crossedBytes: perPut(crossed(), before[0]),
    leaderBytes: perPut(crossed(zoneOf(leader)), before[1]),
  };
}

// Give the followers time to settle on their sync sources, which they change only rarely.
await measure(loads.warmUp);
if (crossed() === 0) throw new Error('no traffic passed through the cross-zone proxies');
const figures = { steady: await measure(loads.steady), most: await measure(loads.most) };
writeFileSync(join(folder, 'figures.json'), JSON.stringify(figures));
process.exit();

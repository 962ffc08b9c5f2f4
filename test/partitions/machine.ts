import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { countDroppedPackets, createNetwork } from './network.ts';
import { runScenario } from './run-scenario.ts';
import { scenarios } from './scenarios.ts';
import { startEtcd, startGossipRaft } from './systems.ts';

/*
 * Started by `run.ts` in isolated namespaces. Applies one partition scenario to both systems at the
 * same time, and writes the server logs and metrics to the given directory.
 */

const [, , name, count, seconds, folder = ''] = process.argv;
const scenario = scenarios.find(candidate => candidate.name === name);
if (scenario === undefined) throw new Error(`unknown partition scenario: ${name}`);
const createIds = (letter: string): string[] =>
  Array.from({ length: Number(count) }, (_, index) => `${letter}${index}`);
const [gossipRaftIds, etcdIds] = [createIds('n'), createIds('e')];

mkdirSync(folder, { recursive: true });
await createNetwork([...gossipRaftIds, ...etcdIds]);
const systems = [
  startGossipRaft(gossipRaftIds, 0, folder),
  startEtcd(etcdIds, gossipRaftIds.length, folder),
];
const lengthMs = Number(seconds) * 1000;
const metrics = await runScenario(systems, scenario, lengthMs);
const blocksLinks = scenario.blocked.some(links => links !== '');
if (blocksLinks && (await countDroppedPackets()) === 0)
  throw new Error(`${name}: the partition dropped no packets`);
writeFileSync(join(folder, 'figures.json'), JSON.stringify(metrics));
process.exit();

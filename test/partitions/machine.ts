import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { cuts } from './cuts.ts';
import { lostCount, openLaboratory } from './laboratory.ts';
import { play } from './play.ts';
import { startEtcd, startOurs } from './systems.ts';

/*
 * Started by `run.ts` in isolated namespaces. Applies one partition scenario to both systems at the
 * same time, and writes the server logs and metrics to the given directory.
 */

const [, , name, count, seconds, folder = ''] = process.argv;
const cut = cuts.find(one => one.name === name);
if (cut === undefined) throw new Error(`unknown partition scenario: ${name}`);
const idsOf = (letter: string): string[] =>
  Array.from({ length: Number(count) }, (_, place) => `${letter}${place}`);
const [ours, etcds] = [idsOf('n'), idsOf('e')];

mkdirSync(folder, { recursive: true });
await openLaboratory([...ours, ...etcds]);
const systems = [startOurs(ours, 0, folder), startEtcd(etcds, ours.length, folder)];
const lengthMs = Number(seconds) * 1000;
const figures = await Promise.all(systems.map(system => play(system, cut, lengthMs)));
const hasLost = cut.lost.some(links => links !== '');
if (hasLost && (await lostCount()) === 0)
  throw new Error(`${name}: the partition dropped no packets`);
writeFileSync(join(folder, 'figures.json'), JSON.stringify(figures));
process.exit();

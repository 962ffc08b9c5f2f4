import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { cuts } from './cuts.ts';
import { lostCount, openLaboratory } from './laboratory.ts';
import { play } from './play.ts';
import { startEtcd, startOurs } from './systems.ts';

/*
 * What `run.ts` starts on a machine of its own: both systems, cut in the same way at the same time.
 * What the servers write, and what was measured, is left in the folder.
 */

const [, , name, count, seconds, folder = ''] = process.argv;
const cut = cuts.find(one => one.name === name);
if (cut === undefined) throw new Error(`there is no cut ${name}`);
const idsOf = (letter: string): string[] =>
  Array.from({ length: Number(count) }, (_, place) => `${letter}${place}`);
const [ours, etcds] = [idsOf('n'), idsOf('e')];

mkdirSync(folder, { recursive: true });
await openLaboratory([...ours, ...etcds]);
const systems = [startOurs(ours, 0, folder), startEtcd(etcds, ours.length, folder)];
const lengthMs = Number(seconds) * 1000;
const figures = await Promise.all(systems.map(system => play(system, cut, lengthMs)));
const hasLost = cut.lost.some(links => links !== '');
if (hasLost && (await lostCount()) === 0) throw new Error(`${name}: no packet was lost`);
writeFileSync(join(folder, 'figures.json'), JSON.stringify(figures));
process.exit();

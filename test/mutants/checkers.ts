import type { Checker } from './checker.ts';

/**
 * Checker suites are loaded lazily, because each mutant runs in a new process and needs only a few.
 */
const lists = {
  core: () => import('./checkers/core.ts'),
  host: () => import('./checkers/host.ts'),
  storage: () => import('./checkers/storage.ts'),
  machines: () => import('./checkers/machines.ts'),
  gateway: () => import('./checkers/doors.ts'),
};
type List = keyof typeof lists;

const listsOfRooms: Readonly<Record<string, readonly List[]>> = {
  consensus: ['core'],
  transport: ['core'],
  host: ['host', 'storage'],
  orchestrator: ['host'],
  common: ['host'],
  machines: ['host'],
  formats: ['storage'],
  storage: ['storage'],
};
const listOfFocus: Readonly<Record<string, List>> = {
  machines: 'machines',
  keys: 'machines',
  jobs: 'machines',
  services: 'machines',
  legacy: 'machines',
  textFiles: 'gateway',
  gateway: 'gateway',
};

/** Returns whether mutants with this focus use dedicated checkers instead of the simulator. */
export const isAlone = (focus: string): boolean => Object.hasOwn(listOfFocus, focus);

/**
 * Loads the dedicated checkers for `focus` or, if there are none, those for the mutated modules.
 */
export async function checkersFor(
  focus: string,
  rooms: readonly string[],
): Promise<readonly Checker[]> {
  const own = listOfFocus[focus];
  const wanted = own === undefined ? rooms.flatMap(room => listsOfRooms[room] ?? []) : [own];
  const loaded = await Promise.all([...new Set(wanted)].map(list => lists[list]()));
  const sees = ({ rooms: seen = [], focus: only }: Checker): boolean =>
    own === undefined ? seen.some(room => rooms.includes(room)) : only === focus;
  return loaded.flatMap(({ checkers }) => checkers).filter(sees);
}

import { resolve } from 'node:path';
import { StartupError } from '../../../common/errors/startup-error.ts';
import { containRejections } from '../../../server/core/contain-rejections.ts';
import { encodeBackup } from '../../../storage/snapshot/backup-file.ts';
import { parseTime } from '../../journal/log.ts';
import { loadMachines } from '../../machines/load-machines.ts';
import { printNotice, printResult } from '../../support/print.ts';
import { saveBackup } from '../backup.ts';
import { writeTemporaryFile } from '../backup-input.ts';
import { type RestoreOptions, restoreBackup } from '../restore-backup.ts';
import { describeRanges, formatTime } from './catalog.ts';
import { isTarget, openStore } from './open-store.ts';
import { type ReaderOptions, readPoint, requireCatalogs } from './read-point.ts';
import { verifyCatalog } from './verify.ts';

type TargetOptions = RestoreOptions & {
  readonly at?: string;
  readonly index?: number;
  readonly out?: string;
  readonly dryRun?: boolean;
  readonly machine?: readonly string[];
};

/** `gossip-raft restore TARGET`: turns a point of a continuous backup into a backup file, and restores that. */
export async function restoreTarget(target: string, options: TargetOptions): Promise<void> {
  const at = parseTime(options, 'at');
  const point = { index: options.index, atMs: at === undefined ? undefined : Date.parse(at) };
  const store = await openStore(target);
  const machines = (await loadMachines(options.machine)).map(containRejections);
  const reader = { store, machines, report: printNotice };
  if (options.dryRun === true) return verifyTarget(reader, options);
  // After a damaged object the output starts over, which a pipe cannot do.
  if (options.out === '-' || isTarget(options.out ?? ''))
    throw new StartupError('--out needs a file name, not standard output or a folder');
  if (options.out !== undefined)
    return saveBackup(resolve(options.out), options, save => readPoint(reader, point, save));
  await restoreBackup(target, options, async (_, directory) => ({
    path: store.name,
    name: store.name,
    file: await readPoint(reader, point, ({ header, items }) =>
      writeTemporaryFile(directory, file => encodeBackup(file, header, items)),
    ),
  }));
}

async function verifyTarget(reader: ReaderOptions, options: TargetOptions): Promise<void> {
  const { store } = reader;
  const catalogs = await requireCatalogs(store);
  // The listing is quick, and the verification can take hours.
  if (options.json !== true) printResult(options, undefined, describeRanges(store, catalogs));
  let isDamaged = false;
  for (const listed of catalogs) {
    const { catalog, problems } = await verifyCatalog(reader, listed);
    const target = store.name + catalog.folder;
    const ranges = catalog.ranges.map(({ first, last, fromMs, toMs }) => ({
      from: formatTime(fromMs),
      to: formatTime(toMs),
      first_index: first,
      last_index: last,
    }));
    const remaining = describeRanges(store, [catalog]).map(range => `still complete: ${range}`);
    const lines =
      problems.length === 0
        ? [`verified ${catalog.objects.length} objects in ${target}`]
        : [...problems, ...remaining];
    printResult(options, { target, ranges, problems }, lines);
    isDamaged ||= problems.length > 0;
  }
  if (!isDamaged) return;
  printNotice(
    `gossip-raft: ${store.name} is damaged; delete the objects named as damaged, and run "gossip-raft backup" on it. ` +
      'Missing log entries are reported until --keep has deleted their period',
  );
  process.exitCode = 1;
}

import { resolve } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { listOperations, type Period } from '../../backup/restore/list-operations.ts';
import { type ReaderOptions, requireCatalogs } from '../../backup/restore/read-point.ts';
import type { RestoredPoint } from '../../backup/restore/replay.ts';
import { adviseRepair, verifyCatalog } from '../../backup/restore/verify.ts';
import { isTarget, openStore } from '../../backup/stores/open-store.ts';
import { describeRanges, formatTime } from '../../backup/target/catalog.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { toRangeBodies } from '../../formats/entry-ranges.ts';
import { containRejections } from '../../server/core/contain-rejections.ts';
import { encodeBackup } from '../../storage/snapshot/backup-file.ts';
import { parseTime } from '../journal/log.ts';
import { loadMachines } from '../machines/load-machines.ts';
import { formatRow, printNotice, printResult, toJsonLine } from '../support/print.ts';
import { saveBackup } from './backup.ts';
import { writeTemporaryFile } from './backup-input.ts';
import { readPointWithRevocations } from './later-revocations.ts';
import { type RestoreOptions, restoreBackup } from './restore-backup.ts';

type TargetOptions = RestoreOptions & {
  readonly at?: string;
  readonly index?: number;
  readonly out?: string;
  readonly dryRun?: boolean;
  readonly list?: boolean;
  readonly since?: string;
  readonly until?: string;
  readonly allowJournalLoss?: boolean;
  readonly machine?: readonly string[];
};

/** `gossip-raft restore TARGET`: turns a point of a continuous backup into a backup file, and restores that. */
export async function restoreTarget(target: string, options: TargetOptions): Promise<void> {
  const [atMs, sinceMs = 0, untilMs = Infinity] = (['at', 'since', 'until'] as const)
    .map(flag => parseTime(options, flag))
    .map(time => (time === undefined ? undefined : Date.parse(time)));
  if (sinceMs >= untilMs) throw new StartupError('--since must be earlier than --until');
  const point = { index: options.index, atMs };
  const store = await openStore(target, printNotice);
  const machines = (await loadMachines(options.machine)).map(containRejections);
  const reader = {
    store,
    machines,
    report: printNotice,
    allowsJournalLoss: options.allowJournalLoss,
  };
  if (options.list === true) return printOperations(reader, { sinceMs, untilMs }, options);
  if (options.dryRun === true) return verifyTarget(reader, options);
  // After a damaged object the output starts over, which a pipe cannot do.
  if (options.out === '-' || isTarget(options.out ?? ''))
    throw new StartupError('--out needs a file name, not standard output or a folder');
  const describeLoss = ({ lost }: RestoredPoint) =>
    options.allowJournalLoss === true ? { lost_entries: toRangeBodies(lost) } : {};
  if (options.out !== undefined)
    return saveBackup(resolve(options.out), options, save =>
      readPointWithRevocations(reader, point, backup => save(backup, describeLoss(backup))),
    );
  await restoreBackup(target, options, (_, directory) =>
    readPointWithRevocations(reader, point, async backup => ({
      path: store.name,
      name: store.name,
      file: await writeTemporaryFile(directory, file =>
        encodeBackup(file, backup.header, backup.items),
      ),
      resultFields: describeLoss(backup),
    })),
  );
}

async function printOperations(
  reader: ReaderOptions,
  period: Period,
  { json }: TargetOptions,
): Promise<void> {
  async function* formatLines(): AsyncGenerator<string> {
    let isEmpty = true;
    for await (const { index, wallMs, operations } of listOperations(reader, period)) {
      const time = formatTime(wallMs);
      const format = (operation: string): string =>
        json
          ? toJsonLine(JSON.stringify({ index, time, operation }))
          : formatRow(`${index}`, time, operation);
      yield operations.map(operation => `${format(operation)}\n`).join('');
      isEmpty = false;
    }
    if (isEmpty)
      printNotice('no operation of that period is stored; --dry-run lists the stored ranges');
  }
  await pipeline(formatLines(), process.stdout, { end: false }).catch(error => {
    // The reader may close the pipe early, as `head` does.
    if (error?.code !== 'EPIPE') throw error;
  });
}

async function verifyTarget(reader: ReaderOptions, options: TargetOptions): Promise<void> {
  const { store } = reader;
  const catalogs = await requireCatalogs(store);
  // The listing is quick, and the verification can take hours.
  if (options.json !== true) printResult(options, undefined, describeRanges(store, catalogs));
  for (const listed of catalogs) {
    const { catalog, problems, warnings } = await verifyCatalog(reader, listed);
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
    printResult(options, { target, ranges, problems, warnings }, lines);
    for (const warning of warnings) printNotice(`warning: ${warning}`);
    if (problems.length === 0) continue;
    printNotice(`gossip-raft: ${target} failed verification:\n  ${adviseRepair(catalog)}`);
    process.exitCode = 1;
  }
}

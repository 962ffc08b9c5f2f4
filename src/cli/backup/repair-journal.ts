import { type FillSource, type FillTask, fillJournal } from '../../backup/fill/fill-journal.ts';
import { listTargetSources } from '../../backup/fill/target-sources.ts';
import { JournalStateBuilder } from '../../backup/maintenance/hidden-entries.ts';
import { isTarget, openStore } from '../../backup/stores/open-store.ts';
import { JournalCollector } from '../../client/cluster/backup-journal.ts';
import { type BackupLink, openBackup } from '../../client/cluster/backup-stream.ts';
import { findMissingEntries } from '../../client/cluster/missing-entries.ts';
import { supplyEntries } from '../../client/cluster/supply-entries.ts';
import { linkKey } from '../../client/link-key.ts';
import { MalformedBytes } from '../../common/codec/byte-reader.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { type SeqRange, subtractRanges } from '../../common/seq-range.ts';
import { describeEntries, toRangeBodies } from '../../formats/entry-ranges.ts';
import { CorruptFileError } from '../../storage/fs/frames.ts';
import { decodeBackup } from '../../storage/snapshot/backup-file.ts';
import type { ClientOptions } from '../support/access.ts';
import { commandTimeoutMs } from '../support/command-timeout.ts';
import { printNotice, printResult } from '../support/print.ts';
import { withClient } from '../support/with-client.ts';
import { openBackupInput } from './backup-input.ts';

type RepairOptions = ClientOptions & { readonly from: string; readonly dryRun?: boolean };

/** `gossip-raft journal repair`: fills the entries that no server can read from a backup. */
export async function repairJournal(options: RepairOptions): Promise<void> {
  const isDryRun = options.dryRun === true;
  await withClient(options, async client => {
    await client.authorize('admin', commandTimeoutMs);
    await client.currentConfig(commandTimeoutMs);
    const link = client[linkKey];
    await withSources(options.from, link, async sources => {
      const before = await listMissing(link);
      const unfilled = before.length === 0 ? [] : await fill(link, before, sources, isDryRun);
      const missing = isDryRun || before.length === 0 ? unfilled : await listMissing(link);
      printOutcome(options, subtractRanges(before, missing), missing);
    });
  }).catch(error => {
    if (error instanceof CorruptFileError) throw new StartupError(error.message);
    if (!(error instanceof MalformedBytes)) throw error;
    throw new StartupError(
      `cannot read a state (${error.message}); use a version as new as the servers and the backup`,
    );
  });
}

async function withSources(
  argument: string,
  { directory }: BackupLink,
  use: (sources: readonly FillSource[]) => Promise<void>,
): Promise<void> {
  if (isTarget(argument)) {
    const store = await openStore(argument, printNotice);
    return use(await listTargetSources(store, directory.cluster.clusterId, printNotice));
  }
  const { file, name } = await openBackupInput(argument, process.cwd());
  try {
    // Refuse a wrong file even if nothing is missing.
    await decodeBackup(file, name);
    await use([{ name, read: async (_, read) => read((await decodeBackup(file, name)).items) }]);
  } finally {
    await file.close();
  }
}

async function listMissing({ directory }: BackupLink): Promise<readonly SeqRange[]> {
  const { ranges, silentServers } = await findMissingEntries(directory);
  const problem = `${silentServers.join(', ')} did not list the missing entries`;
  if (silentServers.length === directory.connections.length)
    throw new StartupError(`${problem}; start or upgrade the servers`);
  if (silentServers.length > 0) printNotice(`note: ${problem}`);
  return ranges;
}

/** Returns the entries that no source has supplied. */
async function fill(
  link: BackupLink,
  ranges: readonly SeqRange[],
  sources: readonly FillSource[],
  isDryRun: boolean,
): Promise<readonly SeqRange[]> {
  const { header, parts, close } = await openBackup(link, commandTimeoutMs, { fromSeq: 1 });
  const builder = new JournalStateBuilder();
  await builder.addAll(parts).finally(close);
  const appliedIndex = header.position.index;
  const collector = new JournalCollector(link.directory, undefined, { appliedIndex, trimMark: '' });
  const cluster: Omit<FillTask, 'missing'> = {
    present: builder.finish(),
    async readBatch(seq) {
      const [item] = await Array.fromAsync(collector.read({ firstSeq: seq, lastSeq: seq }));
      return item?.type === 'batch' ? item.batch : undefined;
    },
    supply: async batches =>
      isDryRun ? undefined : supplyEntries(link.calls, batches, appliedIndex),
    report: printNotice,
  };
  let missing = ranges;
  for (const source of sources) {
    if (missing.length === 0) break;
    missing = subtractRanges(missing, await fillJournal({ ...cluster, missing }, source));
  }
  return missing;
}

function printOutcome(
  options: RepairOptions,
  filled: readonly SeqRange[],
  missing: readonly SeqRange[],
): void {
  const isDryRun = options.dryRun === true;
  const lines: string[] = [];
  if (filled.length > 0)
    lines.push(`${isDryRun ? 'would fill' : 'filled'} ${describeEntries(filled)}`);
  if (missing.length > 0) lines.push(`still missing: ${describeEntries(missing)}`);
  printResult(
    options,
    { filled: toRangeBodies(filled), missing: toRangeBodies(missing), dry_run: isDryRun },
    lines.length > 0 ? lines : 'no journal entry is known to be missing on every server',
  );
  if (missing.length === 0) return;
  printNotice(
    'gossip-raft: the backup cannot supply every missing entry; try another one, or give the ' +
      'entries up with "gossip-raft journal declare-lost FIRST LAST"',
  );
  process.exitCode = 1;
}

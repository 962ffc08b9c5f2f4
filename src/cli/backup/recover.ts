import { randomUUID } from 'node:crypto';
import { basename, resolve } from 'node:path';
import { encodeAddress } from '../../common/addresses.ts';
import { createClusterId } from '../../common/cluster-lineage.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import type { SeqRange, SeqRanges } from '../../common/seq-range.ts';
import type { ClusterId, NodeId, Term } from '../../common/types.ts';
import { type LoadedConfiguration, loadConfiguration } from '../../config/load-configuration.ts';
import { findServer } from '../../config/stateful-set-settings.ts';
import type { Config } from '../../consensus/state/types.ts';
import { countEntries } from '../../formats/backup-items.ts';
import { describeEntries, missingEntriesRemedy } from '../../formats/entry-ranges.ts';
import type { ArchivedBatch } from '../../formats/journal-batch.ts';
import {
  findCommittedStart,
  firstRetainedSeq,
  getJournal,
} from '../../host/journal/journal-reader.ts';
import {
  findLaterHoles,
  findLaterStart,
  type LaterHoles,
  recordLaterTrims,
} from '../../host/journal/later-trims.ts';
import { scanReplayedJournal } from '../../host/journal/scan-journal.ts';
import { recordsExpiry } from '../../host/journal/start-levels.ts';
import { collectMachineMetrics, findMetric } from '../../machines/runtime/metrics.ts';
import { containRejections } from '../../server/core/contain-rejections.ts';
import { createDataDirectory } from '../../storage/directory/data-directory.ts';
import { finishInstall, isPendingInstall } from '../../storage/directory/install-state.ts';
import { lockDirectoryForReading } from '../../storage/fs/directory-lock.ts';
import { nodeFileSystem } from '../../storage/fs/file-system.ts';
import { loadMachines } from '../machines/load-machines.ts';
import { confirm } from '../support/confirm.ts';
import { type DirectoryContent, replaceState } from './create-data-directory.ts';
import { describeRestored } from './describe-restored.ts';
import { inheritingFileSystem, lockForOwner } from './file-owner.ts';
import {
  assertDataDirectory,
  type DirectoryInspection,
  getHighestTerm,
  getMemberIds,
  inspectDirectory,
} from './inspect-directory.ts';
import { checkRestoredSecurity, describeRestoredAccess, printWarnings } from './restored-access.ts';

type RecoverOptions = {
  readonly config: string;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
  readonly declareLost?: boolean;
  readonly allowJournalLoss?: boolean;
  readonly machine?: readonly string[];
};

/**
 * `gossip-raft recover DIRECTORY`: creates a single-server cluster from one data directory after a
 * permanent loss of quorum. The previous state is kept in a subdirectory.
 */
export async function recover(directory: string, options: RecoverOptions): Promise<void> {
  const path = resolve(directory);
  assertDataDirectory(path);
  const isDryRun = options.dryRun === true;
  if (!isDryRun) createDataDirectory(path, nodeFileSystem);
  const lock = isDryRun ? lockDirectoryForReading(path) : lockForOwner(path);
  try {
    if (!isDryRun && nodeFileSystem.list(path).some(isPendingInstall)) {
      await finishInstall(inheritingFileSystem, path);
      print(`completed the interrupted restore or recovery of ${path}`);
    } else await recoverLocked(path, options);
  } finally {
    lock.release();
  }
}

async function recoverLocked(path: string, options: RecoverOptions): Promise<void> {
  const machines = (await loadMachines(options.machine)).map(containRejections);
  const inspection = await inspectDirectory(path, machines);
  const nodeId = inspection.metadata?.nodeId ?? basename(path);
  const { state } = inspection.sources;
  const holes = await findLaterHoles(
    state,
    scanJournal(inspection),
    inspection.hasReachedHolesState,
  );
  const { missing, summary } = await surveyJournal(inspection);
  print(formatReport(inspection, { summary, holes }, nodeId, path));
  assertRecoverable(inspection, path);
  if (missing.length > 0 && options.allowJournalLoss !== true) {
    throw new StartupError(
      `${describeEntries(missing)} cannot be read in ${path}. Use another directory, or pass ` +
        '--allow-journal-loss to recover without them. Nothing was changed',
    );
  }
  if (holes !== undefined && options.declareLost !== true) {
    throw new StartupError(
      `the journal in ${path} lacks entries that a later trim has deleted, and a read would take ` +
        'the rest of a stream for the whole. Use another directory or a backup, or pass ' +
        '--declare-lost to make such reads fail. Nothing was changed',
    );
  }
  if (options.dryRun === true) {
    print('this was a dry run: nothing was changed');
    return;
  }
  const configuration = loadConfiguration(resolve(options.config));
  const { clusterName } = configuration;
  const address = requireAddress(configuration, nodeId);
  printWarnings(checkRestoredSecurity(state.states, configuration));
  printWarnings(describeRestoredAccess(state, inspection, configuration, path));
  printWarnings(describeOwnLimits(configuration, nodeId));
  await requireConfirmation(options.yes === true, path);
  const clusterId = createClusterId(inspection.clusterId, Date.now(), randomUUID());
  recordLaterTrims(inspection.sources, holes);
  const content = buildDirectoryContent(inspection, { clusterId, nodeId, address });
  const mayHaveGaps = missing.length > 0;
  const previousStatePath = await replaceState(
    path,
    { clusterName, nodeId },
    { ...content, mayHaveGaps },
  );
  print(`${path} is now the only server of a new cluster (${clusterId})`);
  print(describeRestored(content.state));
  print(`the previous state was moved to ${previousStatePath}`);
  if (mayHaveGaps)
    printWarnings([`reads of ${describeEntries(missing)} fail; ${missingEntriesRemedy}`]);
}

function print(text: string): void {
  process.stdout.write(`${text}\n`);
}

/** Formats a report of the directory's contents and the risks of recovering from it. */
function formatReport(
  inspection: DirectoryInspection,
  { summary, holes }: { readonly summary: string; readonly holes: LaterHoles | undefined },
  nodeId: string,
  path: string,
): string {
  const { metadata, snapshot, log, position, sources, problems } = inspection;
  const metrics = collectMachineMetrics(sources.state);
  const [keys, locks] = ['keys', 'locks'].map(name => findMetric(metrics, 'keys', name));
  const isNonVoter = (id: string): boolean =>
    metadata?.config?.members.find(member => member.id === id)?.staysNonVoter === true;
  const otherMemberIds = getMemberIds(inspection)
    .filter(id => id !== nodeId)
    .map(id => (isNonVoter(id) ? `${id} (non-voter)` : id));
  const name = metadata?.clusterName ?? 'unknown';
  const id = inspection.clusterId ?? 'no cluster ID';
  const logRangeText = log === undefined ? 'none' : `${log.firstIndex} to ${log.lastIndex}`;
  const commitIndex = Math.max(snapshot.index, metadata?.committed?.index ?? 0);
  const committedRange = commitIndex === 0 ? 'nothing' : `entries up to ${commitIndex}`;
  const uncommittedNotice =
    position.index > commitIndex
      ? `entries ${commitIndex + 1} to ${position.index} will be treated as committed ` +
        'although the newest may not have been, so writes with an unknown outcome may take ' +
        'effect'
      : 'no uncommitted entries will be applied';
  return [
    `${path}: server ${nodeId} of the cluster "${name}" (${id}), term ${getHighestTerm(inspection)}`,
    `  known to be committed  ${committedRange} (by snapshot and metadata.json)`,
    `  log                    entries ${logRangeText}`,
    `  last entry             ${position.index} of term ${position.term}`,
    `  keys, locks            ${keys}, ${locks}`,
    `  journal entries        ${summary}`,
    `  other members          ${otherMemberIds.join(', ') || 'unknown'}`,
    'consequences of creating a new cluster from this directory:',
    `  - any writes that the other servers committed after entry ${position.index} are lost; ` +
      'only those servers can show whether there are any',
    `  - ${uncommittedNotice}`,
    ...describeDroppedEntries(inspection),
    ...describeLaterTrims(inspection, holes),
    ...describeLeftOutEntries(inspection),
    ...(isNonVoter(nodeId) ? [`  - ${describePromotion(nodeId)}`] : []),
    '  - client sessions end, and watches fail because their history is compacted',
    ...problems.map(problem => `  - ${problem}`),
  ].join('\n');
}

/** From feature level 18 on, such entries are a gap. */
function describeDroppedEntries({ sources }: DirectoryInspection): string[] {
  const [committedSeq, firstSeq] = [findCommittedStart(sources), firstRetainedSeq(sources)];
  if (firstSeq <= committedSeq || !recordsExpiry(sources.state)) return [];
  return [
    `  - journal entries ${committedSeq} to ${firstSeq - 1} are lost, although the cluster has no ` +
      'record of their removal; prefer a directory that has them',
  ];
}

function describeLaterTrims(
  { sources }: DirectoryInspection,
  holes: LaterHoles | undefined,
): string[] {
  const start = findLaterStart(sources);
  const lines =
    start === undefined
      ? []
      : [
          `  - the journal is trimmed before entry ${start}, as the old cluster did after this log's end`,
        ];
  if (holes === undefined) return lines;
  const { ranges, intactCount } = holes;
  const span = `${ranges[0]?.firstSeq} to ${ranges.at(-1)?.lastSeq}`;
  return [
    ...lines,
    `  - trims have deleted journal entries from ${span}, and the log lacks some of those trims; ` +
      `--declare-lost records them as lost (ranges: ${ranges.length}, intact entries that it ` +
      `deletes with them: ${intactCount})`,
  ];
}

function describeLeftOutEntries({ sources: { state, archive } }: DirectoryInspection): string[] {
  const { lastSeq } = getJournal(state);
  if (archive.lastSeq <= lastSeq) return [];
  return [
    `  - journal entries ${lastSeq + 1} to ${archive.lastSeq} are left out, because the directory ` +
      'lacks the state that belongs to them, as after an unfinished download; to save them, run ' +
      '"gossip-raft export" first',
  ];
}

const scanJournal = ({ sources, snapshotLastSeq }: DirectoryInspection) =>
  scanReplayedJournal(sources, snapshotLastSeq);

const describePromotion = (nodeId: string): string =>
  `${nodeId} is a non-voter, so it may lag behind the voters; it becomes the only voter, so ` +
  'remove its "voter": false from the configuration';

async function surveyJournal(
  inspection: DirectoryInspection,
): Promise<{ readonly missing: SeqRanges; readonly summary: string }> {
  let [count, gaps] = [0, ''];
  const missing: SeqRange[] = [];
  for await (const chunk of scanJournal(inspection)) {
    if (chunk.type === 'batch') count += countEntries(chunk);
    else {
      missing.push({ firstSeq: chunk.from, lastSeq: chunk.to });
      gaps += `; ${chunk.from} to ${chunk.to} are missing (${chunk.reason})`;
    }
  }
  const { lastSeq } = getJournal(inspection.sources.state);
  return { missing, summary: `${count}, up to ${lastSeq}${gaps}` };
}

function assertRecoverable({ position, metadata }: DirectoryInspection, path: string): void {
  if (metadata?.isDeparted === true) {
    throw new StartupError(
      `cannot recover from ${path}: its server was removed from the cluster; use the ` +
        'directory of a current member',
    );
  }
  if (position.index === 0) {
    throw new StartupError(`cannot recover from ${path}: it has no usable snapshot or log entries`);
  }
}

/** In the old cluster, a majority with looser limits may have outvoted this server's. */
function describeOwnLimits({ retention, path }: LoadedConfiguration, nodeId: string): string[] {
  const limits = (['entriesMaxBytes', 'entriesMaxHours'] as const).flatMap(name =>
    retention[name] === undefined ? [] : [`retention.${name} is ${retention[name]}`],
  );
  if (limits.length === 0) return [];
  return [
    `${limits.join(' and ')} in ${path}. As the only voter, ${nodeId} deletes the journal entries ` +
      'beyond that within seconds of its start, and a size limit also removes those that a rule ' +
      'keeps. Check the value before you start the server',
  ];
}

function requireAddress(configuration: LoadedConfiguration, nodeId: string): string {
  const node = findServer(configuration, nodeId);
  if (node !== undefined) return encodeAddress(node);
  throw new StartupError(
    `${configuration.path} does not list ${nodeId}; pass a file with its address using --config`,
  );
}

async function requireConfirmation(isConfirmed: boolean, path: string): Promise<void> {
  if (isConfirmed) return;
  if (process.stdin.isTTY !== true) {
    throw new StartupError(
      'cannot ask for confirmation: stdin is not a terminal. Nothing was changed. Pass --yes ' +
        'to continue.',
    );
  }
  const question =
    'The other servers of the old cluster stop for good when they reach the new one.\n' +
    `Create a new cluster from ${path}?`;
  if (!(await confirm(question))) throw new StartupError('recovery cancelled; nothing was changed');
}

function buildDirectoryContent(
  inspection: DirectoryInspection,
  firstMember: { readonly clusterId: ClusterId; readonly nodeId: string; readonly address: string },
): DirectoryContent {
  // Start at a term above every term in this data directory. Higher terms on other servers of the
  // old cluster are harmless, because their messages carry a different cluster ID.
  const term = (getHighestTerm(inspection) + 1) as Term;
  const { clusterId, nodeId, address } = firstMember;
  return {
    position: { term, index: inspection.position.index },
    state: inspection.sources.state,
    origin: clusterId,
    previousClusterId: inspection.clusterId,
    batches: () => readBatches(inspection),
    createConfig: (directoryId): Config => ({
      clusterId,
      id: { term, version: 1 },
      members: [
        {
          id: nodeId as NodeId,
          address,
          directoryId,
          hasMoved: false,
          isVoter: true,
          isLeaving: false,
        },
      ],
    }),
  };
}

async function* readBatches(inspection: DirectoryInspection): AsyncGenerator<ArchivedBatch> {
  for await (const chunk of scanJournal(inspection)) if (chunk.type === 'batch') yield chunk.batch;
}

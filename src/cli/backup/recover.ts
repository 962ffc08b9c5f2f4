import { randomUUID } from 'node:crypto';
import { basename, resolve } from 'node:path';
import { createInterface } from 'node:readline/promises';
import { addressText } from '../../common/addresses.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import type { ClusterId, NodeId, Term } from '../../common/types.ts';
import { type LoadedConfiguration, loadConfiguration } from '../../config/load-configuration.ts';
import type { Config } from '../../consensus/state/types.ts';
import type { ArchivedBatch } from '../../formats/journal-batch.ts';
import { figureIn, figuresOf } from '../../machines/runtime/metrics.ts';
import { lockDirectory, lockDirectoryForReading } from '../../storage/fs/directory-lock.ts';
import { nodeFileSystem } from '../../storage/fs/file-system.ts';
import { finishInstall, isPendingInstall } from '../../storage/fs/install-state.ts';
import { createDataDirectory } from '../../storage/metadata/data-directory.ts';
import { type DirectoryContent, replaceState } from './create-data-directory.ts';
import {
  demandDataDirectory,
  lastSeqOf,
  membersOf,
  objectsOf,
  type Survey,
  surveyDirectory,
  termOf,
} from './inspect-directory.ts';

type Options = { readonly config: string; readonly dryRun?: boolean; readonly yes?: boolean };

/**
 * `gossip-raft recover DIRECTORY`: makes a new cluster out of what one server of an old one held,
 * for when a majority of the old one is lost for good. The old state is kept in a subdirectory.
 */
export async function recover(directory: string, options: Options): Promise<void> {
  const path = resolve(directory);
  demandDataDirectory(path);
  const isDryRun = options.dryRun === true;
  if (!isDryRun) createDataDirectory(path, nodeFileSystem);
  const lock = isDryRun ? lockDirectoryForReading(path) : lockDirectory(path);
  try {
    if (!isDryRun && nodeFileSystem.list(path).some(isPendingInstall)) {
      await finishInstall(nodeFileSystem, path);
      print(`completed the interrupted restore or recovery of ${path}`);
    } else await recoverLocked(path, options);
  } finally {
    lock.release();
  }
}

async function recoverLocked(path: string, options: Options): Promise<void> {
  const survey = await surveyDirectory(path);
  const nodeId = survey.metadata?.nodeId ?? basename(path);
  print(await describe(survey, nodeId, path));
  await demandContent(survey, path);
  if (options.dryRun === true) {
    print('this was a dry run: nothing was changed');
    return;
  }
  const configuration = loadConfiguration(resolve(options.config));
  const { clusterName } = configuration;
  const address = addressIn(configuration, nodeId);
  await demandConsent(options.yes === true, path);
  const clusterId = randomUUID() as string as ClusterId;
  const content = contentOf(survey, { clusterId, nodeId, address });
  const kept = await replaceState(path, { clusterName, nodeId }, content);
  print(`${path} is now the only server of a new cluster (${clusterId})`);
  print(`what was there is in ${kept}`);
}

function print(text: string): void {
  process.stdout.write(`${text}\n`);
}

/** What is there, and what may be lost. */
async function describe(survey: Survey, nodeId: string, path: string): Promise<string> {
  const { metadata, snapshot, log, position, sources, problems } = survey;
  const figures = figuresOf(sources.state);
  const [keys, locks] = ['keys', 'locks'].map(name => figureIn(figures, 'keys', name));
  const others = membersOf(survey).filter(id => id !== nodeId);
  const name = metadata?.clusterName ?? 'unknown';
  const id = metadata?.config?.clusterId ?? 'no identity';
  const entries = log === undefined ? 'none' : `${log.firstIndex} to ${log.lastIndex}`;
  const certainIndex = Math.max(snapshot.index, metadata?.committed?.index ?? 0);
  const certain = certainIndex === 0 ? 'nothing' : `entries up to ${certainIndex}`;
  const tail =
    position.index > certainIndex
      ? `entries ${certainIndex + 1} to ${position.index} count as committed from now on: ` +
        'the newest of them may not have been, and who was told "outcome unknown" finds them done'
      : 'nothing is taken as committed that is not known to be';
  return [
    `${path}: server ${nodeId} of the cluster "${name}" (${id}), term ${termOf(survey)}`,
    `  known to be committed  ${certain} (by snapshot and metadata.json)`,
    `  log                    entries ${entries}`,
    `  last entry             ${position.index} of term ${position.term}`,
    `  keys, locks            ${keys}, ${locks}`,
    `  posted objects         ${await objectsText(survey)}`,
    `  other members          ${others.join(', ') || 'unknown'}`,
    'what a new cluster that is made of it may lack or have too much:',
    `  - what the others have committed behind entry ${position.index} without this server: ` +
      'whether there is any, nobody can know without them',
    `  - ${tail}`,
    '  - sessions end, and watchers are told that the past is forgotten',
    ...problems.map(problem => `  - ${problem}`),
  ].join('\n');
}

async function objectsText(survey: Survey): Promise<string> {
  let count = 0;
  const gaps: string[] = [];
  for await (const found of objectsOf(survey)) {
    if (found.type === 'batch') count += found.batch.count;
    else gaps.push(`; ${found.from} to ${found.to} are missing (${found.why})`);
  }
  return `${count}, up to ${lastSeqOf(survey)}${gaps.join('')}`;
}

async function demandContent(survey: Survey, path: string): Promise<void> {
  const { position, metadata } = survey;
  if (metadata?.isDeparted === true) {
    throw new StartupError(
      `${path} is of a server that has left its cluster: the others go on without it`,
    );
  }
  if (position.index === 0) {
    throw new StartupError(`${path} holds nothing of which a cluster could be made`);
  }
  for await (const found of objectsOf(survey)) {
    if (found.type === 'batch') continue;
    throw new StartupError(
      `the posted objects ${found.from} to ${found.to} cannot be read in ${path}, and a cluster ` +
        'has no gaps: use another directory, or take out what is left with "gossip-raft export"',
    );
  }
}

function addressIn({ nodes, path }: LoadedConfiguration, nodeId: string): string {
  const node = nodes[nodeId];
  if (node !== undefined) return addressText(node);
  throw new StartupError(`${path} does not list ${nodeId}: name a file with its address, --config`);
}

async function demandConsent(isGiven: boolean, path: string): Promise<void> {
  if (isGiven) return;
  if (process.stdin.isTTY !== true) {
    throw new StartupError('nobody is there to be asked: nothing was done; say --yes to go on');
  }
  const terminal = createInterface({ input: process.stdin, output: process.stdout });
  const question =
    'No other server of the old cluster may ever be started again with its old directory.\n' +
    `Make a new cluster out of ${path}? [y/N] `;
  const answer = await terminal.question(question).finally(() => terminal.close());
  if (!/^y(es)?$/i.test(answer.trim())) throw new StartupError('nothing was done');
}

function contentOf(
  survey: Survey,
  founder: { readonly clusterId: ClusterId; readonly nodeId: string; readonly address: string },
): DirectoryContent {
  // Beyond every term of the old cluster that is known here; others do not matter, its messages
  // bear another identity.
  const term = (termOf(survey) + 1) as Term;
  const { clusterId, nodeId, address } = founder;
  return {
    position: { term, index: survey.position.index },
    state: survey.sources.state,
    origin: clusterId,
    batches: () => batchesOf(survey),
    configOf: (directoryId): Config => ({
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

async function* batchesOf(survey: Survey): AsyncGenerator<ArchivedBatch> {
  for await (const found of objectsOf(survey)) if (found.type === 'batch') yield found.batch;
}

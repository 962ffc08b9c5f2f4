import { findEngine } from '../drivers/container/container-engine.ts';
import {
  buildOwnerLabels,
  type ResourceOwner,
  readRunId,
  toLabelFilter,
} from '../drivers/container/container-labels.ts';
import { composeBackendName, readRecordedBackend } from '../drivers/container/recorded-backend.ts';
import { runCommand } from '../drivers/container/run-command.ts';
import { killRun, listWorkloads } from '../drivers/kubernetes/kubectl.ts';
import { getRunId } from '../drivers/kubernetes/objects.ts';
import {
  findStrayPids,
  isGroupAlive,
  readRecords,
  signalGroup,
} from '../drivers/process/process-record.ts';
import { sendSignal } from '../drivers/process/process-table.ts';
import type { FenceTarget } from './watchdog.ts';

/* Lists what the drivers have started. Unlike `listRunning`, this takes nothing over from the agent. */

const liveStates: readonly string[] = ['created', 'running', 'paused', 'restarting', 'stopping'];

export async function listProcessTargets({ folder }: ResourceOwner): Promise<FenceTarget[]> {
  return readRecords(folder).flatMap(record => {
    const strayPids = findStrayPids(record, folder);
    if (!isGroupAlive(record) && strayPids.length === 0) return [];
    const kill = async (): Promise<void> => {
      signalGroup(record, 'SIGKILL');
      for (const pid of strayPids) sendSignal(pid, 'SIGKILL');
    };
    return { instance: record.instance, epoch: record.epoch, kill };
  });
}

export async function listContainerTargets(owner: ResourceOwner): Promise<FenceTarget[]> {
  const backend = readRecordedBackend(owner.folder);
  if (backend === undefined) return [];
  const filter = toLabelFilter(buildOwnerLabels(owner));
  if (backend === composeBackendName) return listWithCli(filter.filters.label);
  const engine = await findEngine([backend]);
  if (engine === undefined) throw new Error(`no container engine responds at ${backend}`);
  const containers = await engine.api.listContainers({ all: true, ...filter });
  return containers
    .filter(({ State }) => liveStates.includes(State))
    .map(({ Id, Labels, State }) => {
      const container = engine.api.getContainer(Id);
      // A created container is removed, because the engine may still be starting it.
      const kill = () =>
        State === 'created' ? container.remove({ force: true }) : container.kill();
      return { ...readRunId(Labels), kill };
    });
}

async function listWithCli(labels: readonly string[]): Promise<FenceTarget[]> {
  const format = '{{.ID}} {{.Label "gossip-raft.instance"}} {{.Label "gossip-raft.epoch"}}';
  const filters = labels.map(label => `--filter=label=${label}`);
  const output = await runCommand(['docker', 'ps', ...filters, `--format=${format}`]);
  return Array.from(
    output.matchAll(/^(\S+) (\S+) (\d+)$/gm),
    ([, id = '', instance = '', epoch]) => ({
      instance,
      epoch: Number(epoch),
      kill: () => runCommand(['docker', 'kill', id]),
    }),
  );
}

export async function listPodTargets(owner: ResourceOwner): Promise<FenceTarget[]> {
  return (await listWorkloads(owner)).map(workload => ({
    ...getRunId(workload),
    kill: () => killRun(workload.metadata.labels),
  }));
}

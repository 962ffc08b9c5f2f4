import {
  appendFileSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { z } from 'zod';
import { formatUdpAddress } from '../../../machines/services/instance.ts';
import { appendLines } from '../../logs/line-writer.ts';
import { instanceLogPath, maintainLog, readLastLines } from '../../logs/log-files.ts';
import { isSeed } from '../../spec/container-settings.ts';
import type { Driver, InstanceSpec, RunId, RunningInstance } from '../../spec/driver.ts';
import { assertAllowed } from '../../spec/requirements.ts';
import { serviceSpecSchema, unitSpecSchema } from '../../spec/unit-spec.ts';
import { isInitService, sortByDependencies } from '../start-order.ts';
import { connectionHoldMs, probeAny } from '../tcp-check.ts';
import { CliInstance, type PollResult } from './cli-instance.ts';
import { buildComposeFile, readProjectMetadata } from './compose-file.ts';
import { hasOwnNetwork, listDirectAddresses } from './container-isolation.ts';
import { buildDeploymentLabels, buildResourceName, withoutSecrets } from './container-labels.ts';
import { buildCheckedRequest } from './container-start.ts';
import { describeUnexpectedExit } from './container-unit.ts';
import type { ContainerOptions } from './engine-driver.ts';
import { removeInlineFiles, writeInlineFiles } from './inline-files.ts';
import { retryForever } from './retry.ts';
import { type CommandOptions, runCommand } from './run-command.ts';
import { UnitResources } from './unit-resources.ts';

/** Metadata stored in a project's compose file, so that a later agent can adopt the project. */
const projectSchema = z.object({
  instance: z.string(),
  epoch: z.number().int(),
  project: z.string(),
  services: z.array(serviceSpecSchema),
});
type Project = z.output<typeof projectSchema> & { readonly path: string };

const containerStateSchema = z.object({
  Service: z.string(),
  State: z.string(),
  Health: z.string().default(''),
  ExitCode: z.number().default(0),
});

type ContainerState = z.output<typeof containerStateSchema>;

const composeFilePattern = /\.compose\.json$/;
/** The timeout is long because `docker compose up` waits for all service dependencies. */
const noDiscoveryWarning =
  'gossip-raft: with the docker compose command, other services cannot be reached by name; ' +
  "set DOCKER_HOST to the engine's Unix socket";
const composeTimeoutMs = 60 * 60 * 1000;
const retryDelayMs = 2000;
const dockerCommand = 'docker';
const logTailLines = 1000;
const exitedStates: readonly string[] = ['exited', 'dead', 'removing'];

/** Runs each instance as a `docker compose` project. Used when no engine socket is reachable. */
export class ComposeDriver implements Driver {
  readonly #options: ContainerOptions;

  constructor(options: ContainerOptions) {
    this.#options = options;
  }

  async checkAvailability(): Promise<string | undefined> {
    try {
      await runCommand([dockerCommand, 'compose', 'version']);
      // The CLI may be installed but unable to reach an engine.
      await runCommand([dockerCommand, 'version']);
      return undefined;
    } catch (error) {
      return (error as Error).message;
    }
  }

  async version(): Promise<string> {
    return (await runCommand([dockerCommand, 'compose', 'version'])).trim();
  }

  async listRunning(): Promise<readonly (RunId & RunningInstance)[]> {
    const adoptedInstances = await Promise.all(
      this.#listProjects().map(project => this.#adopt(project)),
    );
    return adoptedInstances.flat();
  }

  async start(spec: InstanceSpec, signal: AbortSignal): Promise<RunningInstance> {
    const project = this.#writeComposeFile(spec);
    try {
      const options = { timeoutMs: composeTimeoutMs, signal };
      await runCompose(project, ['up', '--detach'], options);
      return await this.#monitor(project);
    } catch (error) {
      await retryForever(() => removeProject(project), retryDelayMs);
      throw error;
    }
  }

  #writeComposeFile(spec: InstanceSpec): Project {
    const { owner, allow } = this.#options;
    const unit = unitSpecSchema.parse(JSON.parse(spec.content));
    assertAllowed({ driver: 'docker', spec: unit }, allow);
    if (unit.services.some(({ inlineFiles }) => inlineFiles?.some(isSeed))) {
      throw new Error(
        "copying files into a volume needs the engine's socket: set DOCKER_HOST, or mount the directory read-only",
      );
    }
    const resources = new UnitResources(owner, spec, unit);
    const context = {
      owner,
      allow,
      spec,
      resources,
      serviceCount: unit.services.length,
    };
    const services = sortByDependencies(unit.services).map(service => ({
      service,
      request: buildCheckedRequest(service, context, { isPodman: false }),
      networks: resources.listNetworks(service),
    }));
    const { instance, epoch } = spec;
    const project = buildResourceName(owner, instance, epoch)
      .toLowerCase()
      .replaceAll(/[^a-z0-9]/g, '-');
    const metadata = { instance, epoch, project, services: unit.services.map(withoutSecrets) };
    const path = join(owner.folder, `${project}.compose.json`);
    if (unit.sharesNetworks === true)
      appendLines(instanceLogPath(owner.folder, instance), [noDiscoveryWarning]);
    const volumes = Object.fromEntries(
      unit.volumes.map(name => [resources.getVolumeName(name), unit.volumeOptions?.[name]]),
    );
    for (const service of unit.services) writeInlineFiles(owner.folder, spec, service);
    const labels = buildDeploymentLabels(owner, spec.deployment);
    const { pull = false } = allow;
    // The file may contain secrets in environment variables, so only its owner may read it.
    const text = buildComposeFile({ services, volumes, labels, pull, metadata });
    // Write and rename, so a crash cannot leave a partial file.
    writeFileSync(`${path}.new`, text, { mode: 0o600 });
    renameSync(`${path}.new`, path);
    return { ...metadata, path };
  }

  #listProjects(): readonly Project[] {
    const { folder } = this.#options.owner;
    return readdirSync(folder)
      .filter(name => composeFilePattern.test(name))
      .map(name => {
        const path = join(folder, name);
        return { ...projectSchema.parse(readProjectMetadata(readFileSync(path, 'utf8'))), path };
      });
  }

  /** Takes over a previous agent's Compose project, or removes it if it was only partly started. */
  async #adopt(project: Project): Promise<readonly CliInstance[]> {
    const states = await listStates(project);
    const startedCount = states.filter(({ State }) => State !== 'created').length;
    if (startedCount === project.services.length) return [await this.#monitor(project)];
    await removeProject(project);
    return [];
  }

  async #monitor(project: Project): Promise<CliInstance> {
    const logFile = instanceLogPath(this.#options.owner.folder, project.instance);
    const addresses = await resolveAddresses(project);
    return new CliInstance(project, addresses, {
      poll: () => pollProject(project, addresses, logFile),
      stop: () => runCompose(project, ['stop'], { timeoutMs: composeTimeoutMs }),
      kill: () => runCompose(project, ['kill']),
      remove: () => removeProject(project),
      toExecCommand: ({ service, command }) =>
        toComposeCommand(project, ['exec', '-T', '--', service, ...command]),
    });
  }
}

const toComposeCommand = ({ project, path }: Project, command: readonly string[]): string[] => [
  ...[dockerCommand, 'compose', '-p', project, '-f', path],
  ...command,
];

const runCompose = (
  project: Project,
  command: readonly string[],
  options?: CommandOptions,
): Promise<string> => runCommand(toComposeCommand(project, command), options);

/** Removes the project but keeps its volumes. */
async function removeProject(project: Project): Promise<void> {
  await runCompose(project, ['down', '--timeout', '0']);
  removeInlineFiles(dirname(project.path), project);
  rmSync(project.path, { force: true });
}

/** Lists container states. Depending on its version, Compose prints a JSON array or JSON lines. */
async function listStates(project: Project): Promise<readonly ContainerState[]> {
  const text = (await runCompose(project, ['ps', '--all', '--format', 'json'])).trim();
  const jsonArray = text.startsWith('[') ? text : `[${text.split('\n').join()}]`;
  return z.array(containerStateSchema).parse(JSON.parse(jsonArray));
}

async function resolveAddresses(project: Project): Promise<RunningInstance['addresses']> {
  const servicePorts = project.services
    .filter(hasOwnNetwork)
    .flatMap(({ name: service, ports, udpPorts = [] }) => [
      ...ports.map(port => ({ service, port, isUdp: false })),
      ...udpPorts.map(port => ({ service, port, isUdp: true })),
    ]);
  const mappedAddresses = await Promise.all(
    servicePorts.map(async ({ service, port, isUdp }) => {
      const flags = isUdp ? ['--protocol', 'udp'] : [];
      const address = (await runCompose(project, ['port', ...flags, service, String(port)])).trim();
      return { service, port, address: isUdp ? formatUdpAddress(address) : address };
    }),
  );
  const directAddresses = project.services.flatMap(service => listDirectAddresses(service) ?? []);
  return [...mappedAddresses, ...directAddresses];
}

async function pollProject(
  project: Project,
  addresses: RunningInstance['addresses'],
  logFile: string,
): Promise<PollResult> {
  const { services } = project;
  const states = await listStates(project);
  const mainServices = services.filter(({ name }) => !isInitService(services, name));
  const statuses = mainServices.map(service => ({
    service,
    state: states.find(({ Service }) => Service === service.name),
  }));
  const exitedStatus = statuses.find(
    ({ state }) => state === undefined || exitedStates.includes(state.State),
  );
  if (exitedStatus === undefined) return { problem: await checkHealth(states, addresses) };
  // The services of an instance run together, so stop the others when one exits.
  if (states.some(({ State }) => !exitedStates.includes(State)))
    await runCompose(project, ['stop']);
  mkdirSync(dirname(logFile), { recursive: true, mode: 0o700 });
  const logs = await runCompose(project, ['logs', '--no-color', '--tail', String(logTailLines)]);
  appendFileSync(logFile, logs, { mode: 0o600 });
  const { service, state } = exitedStatus;
  const message = `${service.name}: ${describeUnexpectedExit(service, state?.ExitCode)}\n${readLastLines(logFile)}`;
  maintainLog(logFile);
  return { end: { isSuccess: state?.ExitCode === 0, message: message.trimEnd() } };
}

async function checkHealth(
  states: readonly ContainerState[],
  addresses: RunningInstance['addresses'],
): Promise<string | undefined> {
  const unhealthy = states.find(({ Health }) => Health === 'unhealthy');
  if (unhealthy !== undefined) return `${unhealthy.Service}: health check failed`;
  if (states.some(({ Health }) => Health === 'starting')) return undefined;
  return probeAny(addresses, connectionHoldMs);
}

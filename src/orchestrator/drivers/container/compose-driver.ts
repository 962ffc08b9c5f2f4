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
import { instanceLogPath, lastLines, rotate } from '../../logs/log-files.ts';
import type { Driver, InstanceSpec, RunId, RunningInstance } from '../../spec/driver.ts';
import { serviceSpecSchema, unitSpecSchema } from '../../spec/unit-spec.ts';
import { isInitService, startOrder } from '../start-order.ts';
import { connectionHoldMs, probeTcp } from '../tcp-check.ts';
import { CliInstance, type PollResult } from './cli-instance.ts';
import { composeFile, readProjectMetadata } from './compose-file.ts';
import { deploymentLabels, resourceName } from './container-labels.ts';
import { buildCheckedRequest } from './container-start.ts';
import { describeUnexpectedExit } from './container-unit.ts';
import type { ContainerOptions } from './engine-driver.ts';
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

const stateSchema = z.object({
  Service: z.string(),
  State: z.string(),
  Health: z.string().default(''),
  ExitCode: z.number().default(0),
});

type ContainerState = z.output<typeof stateSchema>;

const filePattern = /\.compose\.json$/;
/** The timeout is long because `docker compose up` waits for all service dependencies. */
const startMaxMs = 60 * 60 * 1000;
const retryMs = 2000;
const toolName = 'docker';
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
      await runCommand([toolName, 'compose', 'version']);
      // The CLI may be installed but unable to reach an engine.
      await runCommand([toolName, 'version']);
      return undefined;
    } catch (error) {
      return (error as Error).message;
    }
  }

  async version(): Promise<string> {
    return (await runCommand([toolName, 'compose', 'version'])).trim();
  }

  async listRunning(): Promise<readonly (RunId & RunningInstance)[]> {
    const adoptedInstances = await Promise.all(
      this.#projects().map(project => this.#adopt(project)),
    );
    return adoptedInstances.flat();
  }

  async start(spec: InstanceSpec, signal: AbortSignal): Promise<RunningInstance> {
    const project = this.#write(spec);
    try {
      const options = { timeoutMs: startMaxMs, signal };
      await compose(project, ['up', '--detach'], options);
      return await this.#monitor(project);
    } catch (error) {
      await retryForever(() => remove(project), retryMs);
      throw error;
    }
  }

  #write(spec: InstanceSpec): Project {
    const { home: owner, allow } = this.#options;
    const unit = unitSpecSchema.parse(JSON.parse(spec.content));
    const resources = new UnitResources(owner, spec, unit);
    const context = {
      home: owner,
      allow,
      work: spec,
      room: resources,
      serviceCount: unit.services.length,
    };
    const services = startOrder(unit.services).map(service => ({
      service,
      request: buildCheckedRequest(service, context, { isPodman: false }),
      networks: resources.getNetworks(service),
    }));
    const { instance, epoch } = spec;
    const project = resourceName(owner, instance, epoch)
      .toLowerCase()
      .replaceAll(/[^a-z0-9]/g, '-');
    const metadata = { instance, epoch, project, services: unit.services };
    const path = join(owner.folder, `${project}.compose.json`);
    const { networks, volumes } = resources;
    const labels = deploymentLabels(owner, spec.deployment);
    const { pull } = allow;
    // The file may contain secrets in environment variables, so only its owner may read it.
    const text = composeFile({ services, networks, volumes, labels, pull, metadata });
    // Write and rename, so a crash cannot leave a partial file.
    writeFileSync(`${path}.new`, text, { mode: 0o600 });
    renameSync(`${path}.new`, path);
    return { ...metadata, path };
  }

  #projects(): readonly Project[] {
    const { folder } = this.#options.home;
    return readdirSync(folder)
      .filter(name => filePattern.test(name))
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
    await remove(project);
    return [];
  }

  async #monitor(project: Project): Promise<CliInstance> {
    const logFile = instanceLogPath(this.#options.home.folder, project.instance);
    const addresses = await resolveAddresses(project);
    return new CliInstance(project, addresses, {
      poll: () => poll(project, addresses, logFile),
      stop: () => compose(project, ['stop'], { timeoutMs: startMaxMs }),
      kill: () => compose(project, ['kill']),
      remove: () => remove(project),
    });
  }
}

const compose = (
  { project, path }: Project,
  command: readonly string[],
  options?: CommandOptions,
): Promise<string> =>
  runCommand([toolName, 'compose', '-p', project, '-f', path, ...command], options);

/** Removes the project but keeps its volumes. */
async function remove(project: Project): Promise<void> {
  await compose(project, ['down', '--timeout', '0']);
  rmSync(project.path, { force: true });
}

/** Lists container states. Depending on its version, Compose prints a JSON array or JSON lines. */
async function listStates(project: Project): Promise<readonly ContainerState[]> {
  const text = (await compose(project, ['ps', '--all', '--format', 'json'])).trim();
  const list = text.startsWith('[') ? text : `[${text.split('\n').join()}]`;
  return z.array(stateSchema).parse(JSON.parse(list));
}

async function resolveAddresses(project: Project): Promise<RunningInstance['addresses']> {
  const servicePorts = project.services.flatMap(({ name, ports }) =>
    ports.map(port => ({ service: name, port })),
  );
  return Promise.all(
    servicePorts.map(async ({ service, port }) => {
      const address = (await compose(project, ['port', service, String(port)])).trim();
      return { service, port, address };
    }),
  );
}

async function poll(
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
  if (states.some(({ State }) => !exitedStates.includes(State))) await compose(project, ['stop']);
  mkdirSync(dirname(logFile), { recursive: true, mode: 0o700 });
  const logs = await compose(project, ['logs', '--no-color', '--tail', String(logTailLines)]);
  appendFileSync(logFile, logs, { mode: 0o600 });
  const { service, state } = exitedStatus;
  const message = `${service.name}: ${describeUnexpectedExit(service, state?.ExitCode)}\n${lastLines(logFile)}`;
  rotate(logFile);
  return { end: { isSuccess: state?.ExitCode === 0, message: message.trimEnd() } };
}

async function checkHealth(
  states: readonly ContainerState[],
  [first]: RunningInstance['addresses'],
): Promise<string | undefined> {
  const unhealthy = states.find(({ Health }) => Health === 'unhealthy');
  if (unhealthy !== undefined) return `${unhealthy.Service}: health check failed`;
  if (states.some(({ Health }) => Health === 'starting')) return undefined;
  return first === undefined ? '' : probeTcp(first.address, connectionHoldMs);
}

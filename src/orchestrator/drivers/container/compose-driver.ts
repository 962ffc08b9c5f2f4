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
import { lastLines, outputOf, rotate } from '../../logs/log-files.ts';
import type { Driver, Running, Start, Work } from '../../spec/driver.ts';
import { serviceWorkShape, unitWorkShape } from '../../spec/unit-spec.ts';
import { isPreparation, startOrder } from '../start-order.ts';
import { connectionLastsMs, takesConnection } from '../tcp-check.ts';
import { CommandedInstance, type Sight } from './cli-instance.ts';
import { composeFile, noteIn } from './compose-file.ts';
import { deploymentLabels, nameFor } from './container-labels.ts';
import { requestFor } from './container-start.ts';
import { endText } from './container-unit.ts';
import type { ContainerOptions } from './engine-driver.ts';
import { untilDone } from './retry.ts';
import { type CommandOptions, runCommand } from './run-command.ts';
import { UnitRoom } from './unit-resources.ts';

/** Metadata stored in a project's compose file, so that a later agent can adopt the project. */
const projectShape = z.object({
  instance: z.string(),
  epoch: z.number().int(),
  project: z.string(),
  services: z.array(serviceWorkShape),
});
type Project = z.output<typeof projectShape> & { readonly path: string };

const stateShape = z.object({
  Service: z.string(),
  State: z.string(),
  Health: z.string().default(''),
  ExitCode: z.number().default(0),
});

type ContainerState = z.output<typeof stateShape>;

const filePattern = /\.compose\.json$/;
/** The timeout is long because `docker compose up` waits for all service dependencies. */
const startMaxMs = 60 * 60 * 1000;
const retryMs = 2000;
const toolName = 'docker';
const linesKept = 1000;
const over: readonly string[] = ['exited', 'dead', 'removing'];

/** Runs each instance as a `docker compose` project. Used when no engine socket is reachable. */
export class ComposeDriver implements Driver {
  readonly #options: ContainerOptions;

  constructor(options: ContainerOptions) {
    this.#options = options;
  }

  async problem(): Promise<string | undefined> {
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

  async found(): Promise<readonly (Start & Running)[]> {
    const found = await Promise.all(this.#projects().map(project => this.#adopt(project)));
    return found.flat();
  }

  async start(work: Work, isUnwanted: AbortSignal): Promise<Running> {
    const project = this.#write(work);
    try {
      const options = { timeoutMs: startMaxMs, signal: isUnwanted };
      await compose(project, ['up', '--detach'], options);
      return await this.#follow(project);
    } catch (error) {
      await untilDone(() => remove(project), retryMs);
      throw error;
    }
  }

  #write(work: Work): Project {
    const { home, allow } = this.#options;
    const unit = unitWorkShape.parse(JSON.parse(work.content));
    const room = new UnitRoom(home, work, unit);
    const start = { home, allow, work, room, serviceCount: unit.services.length };
    const services = startOrder(unit.services).map(service => ({
      service,
      request: requestFor(service, start, { isPodman: false }),
      networks: room.networksOf(service),
    }));
    const { instance, epoch } = work;
    const project = nameFor(home, instance, epoch)
      .toLowerCase()
      .replaceAll(/[^a-z0-9]/g, '-');
    const note = { instance, epoch, project, services: unit.services };
    const path = join(home.folder, `${project}.compose.json`);
    const { networks, volumes } = room;
    const labels = deploymentLabels(home, work.deployment);
    const { pull } = allow;
    // The file may contain secrets in environment variables, so only its owner may read it.
    const text = composeFile({ services, networks, volumes, labels, pull, note });
    // Write and rename, so a crash cannot leave a partial file.
    writeFileSync(`${path}.new`, text, { mode: 0o600 });
    renameSync(`${path}.new`, path);
    return { ...note, path };
  }

  #projects(): readonly Project[] {
    const { folder } = this.#options.home;
    return readdirSync(folder)
      .filter(name => filePattern.test(name))
      .map(name => {
        const path = join(folder, name);
        return { ...projectShape.parse(noteIn(readFileSync(path, 'utf8'))), path };
      });
  }

  /** Adopts a fully started project. A partially started one is removed. */
  async #adopt(project: Project): Promise<readonly CommandedInstance[]> {
    const states = await statesOf(project);
    const isWhole = states.filter(({ State }) => State !== 'created').length;
    if (isWhole === project.services.length) return [await this.#follow(project)];
    await remove(project);
    return [];
  }

  async #follow(project: Project): Promise<CommandedInstance> {
    const output = outputOf(this.#options.home.folder, project.instance);
    const addresses = await addressesOf(project);
    return new CommandedInstance(project, addresses, {
      look: () => look(project, addresses, output),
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
async function statesOf(project: Project): Promise<readonly ContainerState[]> {
  const text = (await compose(project, ['ps', '--all', '--format', 'json'])).trim();
  const list = text.startsWith('[') ? text : `[${text.split('\n').join()}]`;
  return z.array(stateShape).parse(JSON.parse(list));
}

async function addressesOf(project: Project): Promise<Running['addresses']> {
  const wanted = project.services.flatMap(({ name, ports }) =>
    ports.map(port => ({ service: name, port })),
  );
  return Promise.all(
    wanted.map(async ({ service, port }) => {
      const address = (await compose(project, ['port', service, String(port)])).trim();
      return { service, port, address };
    }),
  );
}

async function look(
  project: Project,
  addresses: Running['addresses'],
  output: string,
): Promise<Sight> {
  const { services } = project;
  const states = await statesOf(project);
  const servers = services.filter(({ name }) => !isPreparation(services, name));
  const sights = servers.map(service => ({
    service,
    state: states.find(({ Service }) => Service === service.name),
  }));
  const ended = sights.find(({ state }) => state === undefined || over.includes(state.State));
  if (ended === undefined) return { problem: await problemOf(states, addresses) };
  // When one service exits, the rest of the unit stops too.
  if (states.some(({ State }) => !over.includes(State))) await compose(project, ['stop']);
  mkdirSync(dirname(output), { recursive: true, mode: 0o700 });
  const said = await compose(project, ['logs', '--no-color', '--tail', String(linesKept)]);
  appendFileSync(output, said, { mode: 0o600 });
  const { service, state } = ended;
  const message = `${service.name}: ${endText(service, state?.ExitCode)}\n${lastLines(output)}`;
  rotate(output);
  return { end: { isSuccess: state?.ExitCode === 0, message: message.trimEnd() } };
}

async function problemOf(
  states: readonly ContainerState[],
  [first]: Running['addresses'],
): Promise<string | undefined> {
  const unwell = states.find(({ Health }) => Health === 'unhealthy');
  if (unwell !== undefined) return `${unwell.Service}: health check failed`;
  if (states.some(({ Health }) => Health === 'starting')) return undefined;
  return first === undefined ? '' : takesConnection(first.address, connectionLastsMs);
}

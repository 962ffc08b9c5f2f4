import { finished } from 'node:stream/promises';
import { setTimeout as wait } from 'node:timers/promises';
import type { Container, ContainerInspectInfo, Exec } from 'dockerode';
import type { ServiceSpec } from '../../spec/unit-spec.ts';
import type { ContainerEngine } from './container-engine.ts';
import { killExec } from './kill-exec.ts';

type HealthCheckSpec = NonNullable<ServiceSpec['health']>;

/** One run of a health check. */
type Run = {
  readonly hasPassed: Promise<boolean>;
  readonly listExecs: () => Promise<readonly Exec[]>;
};

const failureMessage = 'health check failed';
const timeoutMessage = 'health check timed out';
/** Runs that cannot be killed must not pile up. At this number, a probe fails without a new one. */
const runsMax = 4;
const killWaitMs = 2000;

/** Creates a probe that runs the health check command in the container, and kills it at its timeout. */
export function createCommandProbe(
  engine: ContainerEngine,
  container: Container,
  { command, timeoutMs }: HealthCheckSpec,
): () => Promise<string | undefined> {
  const runs = new Set<Run>();
  const kill = async ({ listExecs, hasPassed }: Run): Promise<unknown> => {
    for (const exec of await listExecs()) await killExec(engine, container, exec);
    return hasPassed;
  };
  const probe = (): Promise<string | undefined> => {
    const run = engine.isPodman
      ? startPodmanRun(engine, container)
      : startRun(engine, container, command);
    runs.add(run);
    const result = run.hasPassed
      .then(hasPassed => (hasPassed ? '' : failureMessage))
      // An engine that is down does not mean that the service is unhealthy.
      .catch(() => undefined)
      .finally(() => runs.delete(run));
    return Promise.race([result, wait(timeoutMs, timeoutMessage, { ref: false })]);
  };
  return async () => {
    const problem = runs.size < runsMax ? await probe() : timeoutMessage;
    // This includes earlier runs, which a slow engine may have started only after their timeout.
    if (runs.size > 0)
      await Promise.race([
        Promise.allSettled([...runs].map(kill)),
        wait(killWaitMs, undefined, { ref: false }),
      ]);
    return problem;
  };
}

function startRun(
  { slowApi }: ContainerEngine,
  container: Container,
  command: readonly string[],
): Run {
  const created = container.exec({ Cmd: [...command], AttachStdout: true, AttachStderr: true });
  const hasPassed = created.then(async exec => {
    // A check may be silent for longer than the idle timeout of other requests.
    await finished((await slowApi.getExec(exec.id).start({})).resume());
    return (await exec.inspect()).ExitCode === 0;
  });
  return { hasPassed, listExecs: async () => [await created] };
}

/** Uses Podman's health check endpoint, since an exec leaves a process behind for five minutes. */
function startPodmanRun(engine: ContainerEngine, container: Container): Run {
  const hasPassed = engine
    .getFromPodman(`/containers/${container.id}/healthcheck`)
    .then(response => (response as { readonly Status?: string }).Status === 'healthy');
  return { hasPassed, listExecs: () => listPodmanChecks(engine, container) };
}

/** The endpoint does not name the exec that it has started, so the command identifies it. */
async function listPodmanChecks(
  { api, getFromPodman }: ContainerEngine,
  container: Container,
): Promise<Exec[]> {
  const info = await getFromPodman(`/containers/${container.id}/json`);
  const { ExecIDs, Config } = info as ContainerInspectInfo;
  const [kind, ...words] = Config.Healthcheck?.Test ?? [];
  const check = [...(kind === 'CMD-SHELL' ? ['/bin/sh', '-c'] : []), ...words].join(' ');
  const execs: Exec[] = [];
  for (const exec of (ExecIDs ?? []).map(id => api.getExec(id))) {
    const { entrypoint, arguments: args } = (await exec.inspect()).ProcessConfig;
    if ([entrypoint, ...(args ?? [])].join(' ') === check) execs.push(exec);
  }
  return execs;
}

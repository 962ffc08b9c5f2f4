import { text } from 'node:stream/consumers';
import { setTimeout as wait } from 'node:timers/promises';
import type { Container } from 'dockerode';
import type { ServiceSpec } from '../../spec/unit-spec.ts';
import type { ContainerEngine } from './container-engine.ts';

type HealthCheckSpec = NonNullable<ServiceSpec['health']>;

const failureMessage = 'health check failed';

/**
 * Creates a probe that runs the health check command in the container. Only one check runs at a
 * time, so hung checks cannot pile up.
 */
export function createCommandProbe(
  engine: ContainerEngine,
  container: Container,
  { command, timeoutMs }: HealthCheckSpec,
): () => Promise<string | undefined> {
  const probe = engine.isPodman
    ? () => runPodmanCheck(engine, container)
    : () => execCheck(container, command);
  let pendingCheck: Promise<string | undefined> | undefined;
  return () => {
    pendingCheck ??= probe()
      // An unresponsive engine does not mean that the service is unhealthy.
      .catch(() => undefined)
      .finally(() => {
        pendingCheck = undefined;
      });
    return Promise.race([pendingCheck, wait(timeoutMs, 'health check timed out', { ref: false })]);
  };
}

async function execCheck(container: Container, command: readonly string[]): Promise<string> {
  const options = { Cmd: [...command], AttachStdout: true, AttachStderr: true };
  const exec = await container.exec(options);
  await text(await exec.start({}));
  const { ExitCode } = await exec.inspect();
  return ExitCode === 0 ? '' : failureMessage;
}

/** Uses Podman's health check endpoint, since an exec leaves a process behind for five minutes. */
async function runPodmanCheck(engine: ContainerEngine, { id }: Container): Promise<string> {
  const response = await engine.getFromPodman(`/containers/${id}/healthcheck`);
  return (response as { readonly Status?: string }).Status === 'healthy' ? '' : failureMessage;
}

import { text } from 'node:stream/consumers';
import { setTimeout as wait } from 'node:timers/promises';
import type { Container } from 'dockerode';
import type { ServiceWork } from '../../spec/unit-spec.ts';
import type { ContainerEngine } from './container-engine.ts';

type Health = NonNullable<ServiceWork['health']>;

const failure = 'its health check fails';

/**
 * Runs the command of a health check in the container, never twice at a time: one that does not end
 * would fill it.
 */
export function commandHealth(
  engine: ContainerEngine,
  container: Container,
  { command, timeoutMs }: Health,
): () => Promise<string | undefined> {
  const look = engine.isPodman
    ? () => askPodman(engine, container)
    : () => runIn(container, command);
  let running: Promise<string | undefined> | undefined;
  return () => {
    running ??= look()
      // The engine is silent: that says nothing of the service.
      .catch(() => undefined)
      .finally(() => {
        running = undefined;
      });
    return Promise.race([running, wait(timeoutMs, 'its health check takes too long')]);
  };
}

async function runIn(container: Container, command: readonly string[]): Promise<string> {
  const wanted = { Cmd: [...command], AttachStdout: true, AttachStderr: true };
  const started = await container.exec(wanted);
  await text(await started.start({}));
  const { ExitCode } = await started.inspect();
  return ExitCode === 0 ? '' : failure;
}

/** It knows the command from the container; commands of others keep a process for five minutes. */
function askPodman({ api }: ContainerEngine, { id }: Container): Promise<string> {
  const path = `/v4.0.0/libpod/containers/${id}/healthcheck`;
  const request = { path, method: 'GET', statusCodes: { 200: true } };
  return new Promise((resolve, reject) => {
    api.modem.dial(request, (error, answer) => {
      const { Status } = (answer ?? {}) as { readonly Status?: string };
      if (error === null) resolve(Status === 'healthy' ? '' : failure);
      else reject(error);
    });
  });
}

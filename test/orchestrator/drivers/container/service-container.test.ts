import { mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import type { Container } from 'dockerode';
import type { ContainerEngine } from '../../../../src/orchestrator/drivers/container/container-engine.ts';
import { ServiceContainer } from '../../../../src/orchestrator/drivers/container/service-container.ts';
import { serviceSpecSchema } from '../../../../src/orchestrator/spec/unit-spec.ts';
import { testOnLinux } from '../../../fixtures/prerequisites.ts';

const test = testOnLinux('/dev/full');

test('container output is dropped on a full disk without crashing the agent', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const logFile = join(folder, 'output.log');
  symlinkSync('/dev/full', logFile);
  const logStream = new PassThrough();
  const State = { Status: 'exited', ExitCode: 3 };
  const container = {
    inspect: async () => ({ State, NetworkSettings: { Ports: {}, Networks: {} } }),
    logs: async () => logStream,
  } as unknown as Container;
  const { ended } = await ServiceContainer.follow({
    ...{ container, logFile, engine: {} as ContainerEngine, isOnlyService: true, copiedUntilMs: 0 },
    service: serviceSpecSchema.parse({ name: 'web', image: 'nginx', hasTty: true }),
  });
  logStream.end('words\n');
  t.is(await ended, 3);
});

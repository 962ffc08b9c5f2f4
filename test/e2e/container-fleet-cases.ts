import type { ExecutionContext } from 'ava';
import type { Instance } from '../../src/machines/services/instance.ts';
import { readStartTime } from '../../src/orchestrator/drivers/process/process-record.ts';
import { createCliRunner } from '../fixtures/cli-runner.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import type { Podman } from '../fixtures/podman.ts';
import { PortProber } from '../fixtures/port-prober.ts';
import { ServiceCluster } from '../fixtures/service-cluster.ts';
import { until } from '../fixtures/until.ts';
import { writeProject } from '../orchestrator/compose/projects.ts';
import type { ContainerCase } from './container-cases.ts';

const timeoutMs = 60_000;
const moves = 5;

export async function startFleet(
  t: ExecutionContext,
  { socketPath }: Podman,
): Promise<ServiceCluster> {
  process.env['DOCKER_HOST'] = `unix://${socketPath}`;
  const fleet = await ServiceCluster.start(
    t,
    { allow: { images: ['localhost/busybox'] } },
    'docker',
  );
  const { cluster } = fleet;
  // Agents outlive their servers and would keep waiting for the stopped container engine.
  t.teardown(async () => {
    await cluster.kill(...cluster.ids.filter(id => cluster.process(id).signalCode === null));
    for (const pid of cluster.ids.map(id => fleet.agentPid(id))) {
      if (readStartTime(pid) !== undefined) process.kill(pid, 'SIGKILL');
    }
  });
  return fleet;
}

const runningEpochs = async (podman: Podman): Promise<readonly number[]> => {
  const format = '{{index .Labels "gossip-raft.epoch"}}';
  const output = await podman.run('ps', '--format', format);
  return output.split('\n').filter(Boolean).map(Number);
};

const composeFile = ({ image }: Podman, port: number): string => `name: shop
ServiceType: Docker

services:
  web:
    image: ${image}
    command: httpd -f -vv -h /bin
    ports: ["${port}:80"]
    stop_signal: SIGKILL
    mem_limit: 64m
    environment: {WORD: café 日本}
    deploy: {update_config: {order: start-first}}
`;

export const containerFleetCases: readonly ContainerCase[] = [
  {
    title:
      'containers deployed over TCP move without downtime, are adopted after a restart and are fenced when server and agent are killed',
    run: async (t, podman) => {
      const fleet = await startFleet(t, podman);
      const { cluster } = fleet;
      const [port = 0] = await freePorts(1);
      t.regex(
        await fleet.sendCompose('n1', composeFile(podman, port)),
        /^accepted web \S+ -> n\d \(load \d+\)/,
      );
      const acceptedAtMs = performance.now();
      await until('a container runs', async () => (await runningEpochs(podman)).length === 1);
      t.log(`accepted to running: ${Math.round(performance.now() - acceptedAtMs)} ms`);
      let [instance] = await fleet.waitForHealthy(1);
      const container = (await podman.run('ps', '--quiet')).trim();
      t.regex(await podman.run('inspect', container), /WORD=café 日本/);
      // httpd answers these probes with 404 and logs them, which the test checks below.
      const probes = new PortProber(port);
      await until('a response on the published port', () => probes.lastResponse !== '');
      for (let move = 0; instance !== undefined && move < moves; move += 1)
        instance = await fleet.move(instance);
      await probes.stop();
      t.deepEqual(probes.failures, []);
      t.log(`${moves} moves: ${probes.latenciesMs.length} connections, none failed`);
      t.deepEqual(await runningEpochs(podman), [instance?.epoch]);
      const logs = await (await fetch(`${cluster.url}/v1/deployments/shop/logs`)).text();
      t.regex(logs, /response:404/);

      const node = instance?.node ?? '';
      const agent = fleet.agentPid(node);
      process.kill(agent, 'SIGKILL');
      await until('the agent to restart', () => ![0, agent].includes(fleet.agentPid(node)));
      await fleet.waitForHealthy(1);
      // With neither server nor agent, only the watchdog can stop the container.
      await cluster.kill(node);
      process.kill(fleet.agentPid(node), 'SIGKILL');
      const isReassigned = async () =>
        (await fleet.instances().catch(() => [])).some(entry => (entry.node ?? node) !== node);
      await until('the instance to be reassigned', isReassigned, timeoutMs);
      t.false((await runningEpochs(podman)).includes(instance?.epoch ?? 0));
      const findRescheduled = async (): Promise<Instance | false | undefined> => {
        const [finalInstance] = await fleet.waitForHealthy(1);
        return finalInstance?.node !== node && finalInstance;
      };
      const finalInstance = await until(
        'the instance to run on another server',
        findRescheduled,
        timeoutMs,
      );
      t.deepEqual(await runningEpochs(podman), [finalInstance.epoch]);
      // The restarted agent removes the killed container.
      cluster.startServer(node);
      await fleet.transact({ op: 'services.remove', name: 'shop', by: 'somebody' });
      t.true(await podman.waitUntilEmpty());
    },
  },
  {
    title: 'configs, secrets and relative mounts of a standard project travel to its container',
    run: async (t, podman) => {
      const { cluster } = await startFleet(t, podman);
      const paths = '/run/secrets/key /note /site/page /seed/row';
      const folder = writeProject(t, {
        'compose.yaml': `
services:
  web:
    image: ${podman.image}
    command: [sh, -c, "echo e > /data/new && echo $$(busybox cat ${paths} /data/new); busybox sleep 600"]
    stop_signal: SIGKILL
    volumes: ["./site:/site:ro", "./seed:/seed", "./data:/data"]
    secrets: [key]
    configs: [note]
secrets: {key: {file: key}}
configs: {note: {content: $NOTE}}
`,
        ...{ key: 'a', '.env': 'NOTE=b', 'site/page': 'c', 'seed/row': 'd' },
      });
      const { code, text } = await createCliRunner(() => cluster).run('deploy', folder);
      t.is(code, 0, text);
      const readLogs = async () => (await cluster.send('GET', '/v1/deployments/shop/logs')).body;
      await until(
        'the content of the files',
        async () => (await readLogs()).includes('abcde'),
        timeoutMs,
      );
      await cluster.send('DELETE', '/v1/deployments/shop');
      await until(
        'the container to stop',
        async () => (await runningEpochs(podman)).length === 0,
        timeoutMs,
      );
    },
  },
];

import { once } from 'node:events';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { get } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { previousRelease } from '../../compatibility/release-table.ts';
import { missingDocker } from '../../fixtures/docker.ts';
import { isIsolated } from '../../fixtures/namespaces.ts';
import { Podman } from '../../fixtures/podman.ts';
import {
  extractRelease,
  installDependencies,
  missingRelease,
} from '../../fixtures/release-build.ts';
import { until } from '../../fixtures/until.ts';
import { packImages, requiredPrograms, shopImages } from '../discovery/debian-images.ts';
import { SshHosts } from './ssh-hosts.ts';
import {
  createAdminClient,
  createDirectory,
  createRelease,
  rerunIsolated,
  run,
} from './support.ts';

/* Maintains a cluster with deploy_remote.sh while containers on its three Docker hosts serve requests. */

const timeoutMs = 180_000;
const indexes = [0, 1, 2];
const shop = {
  name: 'shop',
  services: {
    db: {
      image: 'localhost/redis',
      command: 'redis-server --appendonly yes --protected-mode no',
      ...{ volumes: ['data:/data'], restart: 'always' },
    },
    web: {
      ...{ image: 'localhost/notes', environment: { DB_HOST: 'db' }, restart: 'always' },
      ...{ ports: ['0.0.0.0:8080:80'], depends_on: ['db'], deploy: { replicas: 3 } },
    },
  },
  volumes: { data: {} },
};

type Instance = { id: string; service: string; node: string; state: string; epoch: number };

/** The isolated run has no network, so it finds the release's packages only in npm's cache. */
function fillNpmCache(): void {
  const root = createDirectory();
  try {
    installDependencies(previousRelease, root);
  } finally {
    rmSync(root, { recursive: true });
  }
}

async function buildPreviousRelease(): Promise<string> {
  const root = createDirectory();
  extractRelease(previousRelease, ['LICENSE', 'tsconfig.json', 'proto', 'scripts', 'src'], root);
  installDependencies(previousRelease, root);
  const build =
    'node scripts/generate-proto.js && node_modules/.bin/tsc --noCheck && node scripts/bundle.js';
  await run('sh', '-c', `cd "$0" && ${build}`, root);
  return root;
}

async function request(url: string): Promise<string> {
  const options = { agent: false, signal: AbortSignal.timeout(20_000) };
  const [response] = await once(get(url, options), 'response');
  const body = await text(response);
  if (response.statusCode !== 200 || body === '') throw new Error(`HTTP ${response.statusCode}`);
  return body;
}

/** Keeps calling `send` for each host while `action` runs, and collects the results. */
async function repeatDuring(
  action: () => Promise<unknown>,
  send: (index: number, count: number) => Promise<string>,
) {
  const result = { stored: [] as string[], errors: [] as string[], isRunning: true };
  const loops = indexes.map(async index => {
    for (let count = 0; result.isRunning; count += 1) {
      await send(index, count).then(
        value => result.stored.push(value),
        error => result.errors.push(`${new Date().toISOString()} n${index}: ${error.message}`),
      );
      await sleep(200);
    }
  });
  await action().finally(() => {
    result.isRunning = false;
  });
  await Promise.all(loops);
  return result;
}

if (isIsolated) {
  const podman = new Podman();
  const hosts = new SshHosts(podman, { hasDocker: true });
  const directory = join(createDirectory(), 'cluster');
  const configPath = join(directory, 'cluster-configuration.json');
  const client = createAdminClient(directory);
  const targets = ['admin@10.77.0.2', 'root@10.77.1.2', `root@10.77.2.2=${hosts.addresses[2]}`];
  const deploy = (from: string) =>
    run(
      'scripts/deploy_remote.sh',
      ...['--ssh-config', hosts.sshConfig, '--dir', directory],
      ...['--from', from, '--timeout', '180', ...targets],
    );
  const access = ['--config', configPath, '--token-file', join(directory, 'admin.token')];
  const cli = (...args: string[]) => run(process.execPath, 'dist/main.js', ...args, ...access);
  const onAll = (command: string) => Promise.all(indexes.map(index => hosts.exec(index, command)));
  const listPids = (role: string) => onAll(`pgrep -u gossip-raft -f 'main.js ${role}' || true`);
  const readJson = async <Body>(path: string) =>
    (await client.request(`https://${hosts.addresses[1]}:8081${path}`)).json() as Promise<Body>;
  const listInstances = async (name = 'shop') =>
    (await readJson<{ instances: Instance[] }>(`/v1/instances?deployment=${name}`)).instances;

  const editConfiguration = (
    edit: (configuration: ReturnType<typeof JSON.parse>) => void,
  ): void => {
    const configuration = JSON.parse(readFileSync(configPath, 'utf8'));
    edit(configuration);
    writeFileSync(configPath, JSON.stringify(configuration));
  };
  const deployFile = (project: object) => {
    writeFileSync(join(directory, 'app.yaml'), JSON.stringify(project));
    return cli('deploy', join(directory, 'app.yaml'), '--wait');
  };
  const waitUntilSpread = () =>
    until(
      'three healthy replicas on three servers',
      async () => {
        const instances = await listInstances().catch(() => []);
        const nodes = new Set(
          instances.flatMap(({ service, node }) => (service === 'web' ? node : [])),
        );
        const areHealthy =
          instances.length === 4 && instances.every(({ state }) => state === 'healthy');
        return areHealthy && nodes.size === 3 && instances;
      },
      timeoutMs,
    );
  const requestNotes = (index: number, note = ''): Promise<string> =>
    request(`http://${hosts.addresses[index % 3]}:8080/cgi-bin/notes?${note}`);
  /** Stores a note through each host in turn while `action` runs. */
  const underLoad = async (label: string, action: () => Promise<unknown>) => {
    const result = await repeatDuring(action, async (index, count) => {
      const note = `${label}-${index}-${count}`;
      await requestNotes(index, note);
      return note;
    });
    const notes = new Set((await requestNotes(0)).split('\n'));
    return { ...result, lost: result.stored.filter(note => !notes.has(note)) };
  };
  const execIn = async ({ id, node }: Instance, command: string): Promise<string> => {
    const index = Number(node.slice(1));
    const container = await hosts.docker(
      index,
      'ps',
      '-q',
      `--filter=label=gossip-raft.instance=${id}`,
    );
    return hosts.docker(index, 'exec', container, 'sh', '-c', command);
  };

  test.before(async t => {
    t.timeout(timeoutMs);
    await podman.open();
    const [loadImages] = await Promise.all([
      packImages({ ...shopImages, programs: { ...shopImages.programs, curl: 'curl' } }),
      hosts.start(),
    ]);
    await Promise.all(
      indexes.map(index => loadImages({ run: (...args) => hosts.docker(index, ...args) })),
    );
    const nodes = hosts.addresses.map((address, index) => `n${index}=${address}:7051`);
    await run(process.execPath, 'dist/main.js', 'init', '--dir', directory, ...nodes);
    const allow = { images: ['localhost/redis', 'localhost/notes'], addresses: ['0.0.0.0'] };
    // The hosts share one machine, whose load must not depose the leader.
    editConfiguration(file =>
      Object.assign(file, { timing: 'wan', workloads: { agentPort: 7052, allow } }),
    );
  });
  test.after.always(async () => {
    for (const index of indexes)
      await hosts
        .exec(index, 'PATH=/docker:$PATH; docker ps -aq | xargs -r docker rm -f')
        .catch(() => '');
    await podman.run('rm', '--all', '--force').finally(() => podman.stop());
  });

  test.serial('an upgrade keeps the database running and loses no write', async t => {
    t.timeout(3 * timeoutMs);
    // The server's account is not in the group `docker`, which a later test changes for one host.
    await onAll('chmod 666 /var/run/docker.sock');
    await deploy(await buildPreviousRelease());
    await until(
      'three engines',
      async () => (await cli('node', 'list')).match(/docker/g)?.length === 3,
      timeoutMs,
    );
    await deployFile(shop);
    const findDatabase = async () =>
      (await listInstances()).find(({ service }) => service === 'db')?.epoch;
    const epoch = await findDatabase();
    const { stored, errors, lost } = await underLoad('old', () =>
      deploy('.').then(waitUntilSpread),
    );
    t.log(
      `${errors.length} of ${stored.length + errors.length} requests failed`,
      errors.slice(0, 50),
    );
    t.deepEqual(lost, []);
    t.is(await findDatabase(), epoch);
  });

  test.serial(
    'an allow-list edit, a rolling restart and a rolling upgrade fail no request and keep a connection',
    async t => {
      t.timeout(3 * timeoutMs);
      const instances = await waitUntilSpread();
      const database = instances.find(({ service }) => service === 'db');
      const web = instances.find(
        ({ service, node }) => service === 'web' && node !== database?.node,
      );
      if (web === undefined) throw new Error('no replica is on another host');
      // An agent that the upgrade replaced exits only after it has been idle for some seconds.
      await until(
        'one agent on each host',
        async () => (await listPids('agent')).every(pids => /^\d+$/.test(pids)),
        timeoutMs,
      );
      const held = execIn(web, 'redis-cli -h db blpop finished 0').catch(error => error.message);
      const [servers, agents] = [await listPids('server'), await listPids('agent')];
      const { stored, errors, lost } = await underLoad('new', async () => {
        editConfiguration(({ workloads }) => workloads.allow.images.push('localhost/live'));
        await deploy('.');
        t.deepEqual(await listPids('server'), servers);
        await hosts.exec(0, 'systemctl stop gossip-raft; sleep 15; systemctl start gossip-raft');
        await deploy('.');
        t.deepEqual(await listPids('agent'), agents);
        editConfiguration(file => Object.assign(file, { allowedHosts: ['raft.example.com'] }));
        t.is((await deploy('.')).match(/: restart the/g)?.length, 3);
        await deploy(createRelease("console.log('next release')"));
      });
      t.log(`${errors.length} of ${stored.length + errors.length} requests failed`);
      t.deepEqual([errors, lost], [[], []]);
      t.deepEqual(await waitUntilSpread(), instances);
      await execIn(web, 'redis-cli -h db rpush finished yes');
      t.is(await held, 'finished\nyes');
    },
  );

  test.serial('a rolling restart moves a single instance first, and fails no request', async t => {
    t.timeout(3 * timeoutMs);
    const web = { ...shop.services.web, ports: ['0.0.0.0:8090:80'], deploy: {}, depends_on: [] };
    const command = ['sh', '-c', 'echo up > /dev/shm/index.html; exec httpd -f -h /dev/shm'];
    await deployFile({ name: 'single', services: { web: { ...web, command } } });
    editConfiguration(file => Object.assign(file, { allowedHosts: ['single.example.com'] }));
    const { stored, errors } = await repeatDuring(
      async () => {
        const output = await deploy(createRelease("console.log('next release')"));
        t.is(output.match(/: restart the/g)?.length, 3);
        t.notRegex(output, /warning/);
      },
      index => request(`http://${hosts.addresses[index]}:8090/`),
    );
    t.log(`${errors.length} of ${stored.length + errors.length} requests failed`);
    t.deepEqual(errors, []);
    await cli('service', 'remove', 'single');
  });

  test.serial('a restart and a rollback keep the image of a tag that has moved', async t => {
    t.timeout(3 * timeoutMs);
    const tag = (image: string) =>
      Promise.all(indexes.map(index => hosts.docker(index, 'tag', image, 'localhost/live')));
    const release = (label: string) => ({
      name: 'live',
      services: {
        app: {
          ...{ image: 'localhost/live', restart: 'always', labels: { label } },
          deploy: { replicas: 3, update_config: { monitor: '1s', failure_action: 'rollback' } },
        },
      },
    });
    // A replaced container may still be stopping when the command returns.
    const listCommands = () =>
      until(
        'three containers',
        async () => {
          const list = (index: number) =>
            hosts.docker(index, 'ps', '--filter=label=label', '--format={{.Command}}');
          const lines = (await Promise.all(indexes.map(list)))
            .join('\n')
            .split('\n')
            .filter(Boolean);
          return lines.length === 3 && lines.join();
        },
        timeoutMs,
      );
    await tag('localhost/notes');
    await deployFile(release('one'));
    // The first host to start pins the image. Only the containerd store has a digest for a local one.
    const pin = /^app\timage localhost\/live\t(localhost\/live@)?sha256:\w{64}$/m;
    t.regex(await cli('service', 'show', 'live'), pin);
    // This image exits at once, because it has no configuration.
    await tag('localhost/nginx');
    await t.throwsAsync(deployFile(release('two')), { message: /failed and was rolled back/ });
    await cli('service', 'restart', 'live', '--wait');
    t.is((await listCommands()).match(/httpd/g)?.length, 3);
    await tag('localhost/redis');
    await cli('service', 'restart', 'live', '--update-images', '--wait');
    t.is((await listCommands()).match(/redis-server/g)?.length, 3);
    await cli('service', 'remove', 'live', '--volumes');
  });

  test.serial('a server without root kills a health check at its timeout', async t => {
    t.timeout(timeoutMs);
    // The first run hangs, and the others pass once it has ended.
    const check =
      'if read pid < /dev/shm/pid; then test ! -e /proc/$$pid; else echo $$$$ > /dev/shm/pid; exec sleep 600; fi';
    const healthcheck = { test: check, interval: '2s', timeout: '3s', retries: 20 };
    const app = {
      image: 'localhost/notes',
      restart: 'always',
      healthcheck,
      deploy: { replicas: 3 },
    };
    await deployFile({ name: 'hung', services: { app } });
    t.deepEqual(
      (await listInstances('hung')).map(({ state }) => state),
      Array(3).fill('healthy'),
    );
    await cli('service', 'remove', 'hung');
  });

  test.serial('a container reaches its own cluster with a token and the CA as secrets', async t => {
    t.timeout(timeoutMs);
    await cli('role', 'put', 'shop', 'keys:read:shop/', 'keys:write:shop/');
    await cli('user', 'add', 'shop-backend', 'shop');
    await cli('token', 'create', 'shop-backend', '--out', join(directory, 'shop.token'));
    const url = `https://${hosts.addresses[1]}:8081/v1/kv/shop/greeting`;
    const script = `read token < /run/secrets/token; curl -fsS --cacert /run/secrets/ca -H "Authorization: Bearer $$token" -X PUT -H content-type:text/plain -d hello ${url}`;
    const app = {
      image: 'localhost/notes',
      command: ['sh', '-c', script],
      secrets: ['token', 'ca'],
    };
    const secrets = { token: { file: './shop.token' }, ca: { file: './tls/ca.pem' } };
    await deployFile({ name: 'client', services: { app }, secrets });
    t.is(await cli('kv', 'get', 'shop/greeting'), 'hello');
  });

  test.serial(
    'a server that may not open the Docker socket says how to grant access, and a deploy applies the grant',
    async t => {
      t.timeout(2 * timeoutMs);
      const remedy =
        /n1 cannot use the docker driver.*Access to \S+ is denied: run "usermod -aG docker gossip-raft"/is;
      await hosts.exec(1, 'chmod 660 /var/run/docker.sock');
      const runDoctor = () => cli('doctor').catch(error => error.stdout);
      await until('the condition', async () => remedy.test(await runDoctor()), timeoutMs);
      await hosts.exec(1, '/usr/sbin/usermod -aG docker gossip-raft');
      const current = createRelease("console.log('next release')");
      t.deepEqual((await deploy(current)).match(/^n\d.*(: restart the|warning)/gm), [
        'n1 (root@10.77.1.2): restart the',
      ]);
      t.notRegex(await runDoctor(), remedy);
    },
  );

  test.serial('each host has the gossip-raft command, which finds the configuration', async t => {
    const token = readFileSync(join(directory, 'admin.token'), 'utf8').trim();
    t.regex(
      await hosts.exec(1, `GOSSIP_RAFT_TOKEN=${token} gossip-raft service list`),
      /^shop\tdb\t/m,
    );
  });
} else {
  const programs = [
    'podman',
    'dockerd',
    'containerd',
    'runc',
    'iptables',
    'ssh',
    'sshd',
    'sudo',
    'systemctl',
    'pgrep',
    'curl',
  ];
  await rerunIsolated(
    'deploy_remote.sh maintains three Docker hosts without interrupting their services',
    'remote-services.test.ts',
    [...programs, ...requiredPrograms],
    missingRelease(previousRelease) ?? missingDocker(),
    fillNpmCache,
  );
}

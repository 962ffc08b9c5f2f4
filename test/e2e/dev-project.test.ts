import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import test from 'ava';
import { probeTcp } from '../../src/transport/grpc/tcp-probe.ts';
import { DevProject } from '../fixtures/dev-project.ts';
import { reservePortBlock } from '../fixtures/free-ports.ts';

/* Tests that `dev` disturbs neither the application around it nor another project's cluster. */

const file = 'cluster-configuration.json';
const secureFile = 'cluster-configuration.secure.json';
/** A configuration with the default cluster name and data directory. */
const plainConfiguration = JSON.stringify({ nodes: { n0: { host: 'localhost', port: 1 } } });

const firstPort = await reservePortBlock();

test.serial('git sees no data or credentials of dev in a new project', async t => {
  const project = new DevProject(t, 'my shop', firstPort);
  project.write('.env', 'MAIL_FROM="Shop" <shop@example.com>\n');
  project.write('data/products.json', '[]');
  await project.runDev();
  await project.runDev('--secure');
  t.deepEqual(project.listUntrackedFiles(), ['.env', file, secureFile, 'data/products.json']);
  const { clusterName = '', dataDirectory } = project.readConfiguration();
  t.regex(clusterName, /^my-shop-[\da-f]{8}$/);
  t.is(dataDirectory, './.gossip-raft', 'file watchers skip a hidden folder');

  // The configuration is created again for the existing data.
  rmSync(join(project.folder, file));
  await project.runDev();
  t.is(project.readConfiguration().clusterName, clusterName);

  // A clone has only the configuration files.
  rmSync(join(project.folder, '.gossip-raft'), { recursive: true });
  await t.throwsAsync(project.cli('dev', '--secure'), {
    message: /secure\.json needs the certificates in .*; delete that file/,
  });
});

test.serial(
  "git sees only the application's files in a data folder that it shares with dev",
  async t => {
    const project = new DevProject(t, 'shop', firstPort);
    project.write(file, plainConfiguration);
    project.write('data/products.json', '[]');
    await project.runDev();
    await project.runDev('--secure');
    t.deepEqual(project.listUntrackedFiles(), [file, secureFile, 'data/products.json']);

    rmSync(join(project.folder, file));
    await (await project.startDev()).waitFor(/created .*cluster-configuration/);
    t.like(project.readConfiguration(), { clusterName: 'gossip-raft', dataDirectory: './data' });
  },
);

test.serial("the CLI and dev of a new project refuse another project's cluster", async t => {
  const [shop, blog] = [new DevProject(t, 'app', firstPort), new DevProject(t, 'app', firstPort)];
  await blog.runDev();
  await (await shop.startDev()).waitFor(/Ctrl-C/);
  await shop.cli('kv', 'SET', 'user', 'Ada');
  const shopName = shop.readConfiguration().clusterName;
  await t.throwsAsync(blog.cli('kv', 'DEL', 'user'), { message: new RegExp(`"${shopName}"`) });
  t.regex(await shop.cli('kv', 'GET', 'user'), /Ada/);
  await t.throwsAsync(blog.cli('dev'), {
    message: new RegExp(`another cluster uses localhost:${firstPort}.*"${shopName}".*; stop`),
  });
});

test.serial(
  'dev opens no gateway while a cluster of the same name has one of its ports',
  async t => {
    const [shop, blog] = [
      new DevProject(t, 'shop', firstPort),
      new DevProject(t, 'blog', firstPort),
    ];
    shop.write(file, plainConfiguration);
    const node = (port: number) => ({ host: 'localhost', port });
    blog.write(file, JSON.stringify({ nodes: { n0: node(1), n1: node(2), n2: node(3) } }));
    await (await shop.startDev()).waitFor(/Ctrl-C/);
    const dev = await blog.startDev();
    for (; dev.child.exitCode === null; await wait(50)) {
      if ((await probeTcp(node(dev.port))) === 'open') t.fail('the gateway listens');
    }
    t.is(dev.child.exitCode, 1);
    await dev.waitFor(/another cluster uses .* of n0: it is also named "gossip-raft"/);
  },
);

test.serial('dev names the settings from .env, and the flags for a secured cluster', async t => {
  const project = new DevProject(t, 'shop', firstPort);
  project.write(file, plainConfiguration);
  project.write('.env', 'GOSSIP_RAFT_LOG_PATH=decisions.json\nMAIL=1\n');
  const dev = await project.startDev('--secure');
  await dev.waitFor(/using GOSSIP_RAFT_LOG_PATH from \.env/);
  await dev.waitFor(/CLI +--config \S+secure\.json --token-file secure.admin\.token/);
  await project.start('status').waitFor(/serves the cluster of \S+secure\.json/);
  const flags = ['--config', secureFile, '--token-file', 'secure/admin.token'];
  await t.throwsAsync(project.cli('backup', 'missing/shop.backup', ...flags), {
    message: /create its folder first/,
  });
});

test.serial('init and member add refuse a name that differs from another only in case', async t => {
  const project = new DevProject(t, 'shop', firstPort);
  const refusal = { message: /n0 and N0 differ only in case/ };
  await t.throwsAsync(
    project.cli('init', '--dir', 'prod', 'n0=localhost:1', 'N0=localhost:2'),
    refusal,
  );
  project.write(file, plainConfiguration);
  await project.start('server', 'n0').waitFor(/election won/);
  await t.throwsAsync(project.cli('member', 'add', 'N0', 'localhost:2'), refusal);
});

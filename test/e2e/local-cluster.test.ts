import { createServer } from 'node:net';
import test from 'ava';
import { freePorts } from '../fixtures/free-ports.ts';
import { LocalCluster } from '../fixtures/local-cluster.ts';
import { until } from '../fixtures/until.ts';

const isAlive = (pid: number): boolean => {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
};

test.serial(
  'the dev command restarts a killed server, and Ctrl-C stops all servers without leadership transfers or warnings',
  async t => {
    const [port = 0] = await freePorts(1);
    const cluster = await LocalCluster.start(t, '--port', String(port), '--workloads');
    const [, leader = ''] = await cluster.waitForOutput(/leader (n\d), ready in/);
    await cluster.waitForOutput(/health GREEN: all 3 servers are healthy; 1 may fail/);
    const killedPid = cluster.serverPid(leader);
    process.kill(killedPid, 'SIGKILL');
    await cluster.waitForOutput(
      new RegExp(`${leader} was killed \\(SIGKILL\\): 2 of 3 servers running; restarting`),
    );
    await cluster.waitForRestart(leader, killedPid);
    await cluster.waitForOutput(new RegExp(`${leader} {2}listens on`), 2);
    const put = await fetch(`http://127.0.0.1:${port}/v1/kv/greeting`, {
      method: 'PUT',
      body: 'hello',
      headers: { 'content-type': 'text/plain' },
    });
    t.true(put.ok);

    await until('the process driver to be usable on all servers', async () => {
      const nodes = await (await fetch(`http://127.0.0.1:${port}/v1/nodes`)).text();
      return nodes.match(/"process":\{"usable":true/g)?.length === 3;
    });

    const pids = ['n0', 'n1', 'n2'].map(name => cluster.serverPid(name));
    const outputOffset = cluster.output.length;
    t.is(await cluster.stop('SIGINT'), 0);
    const shutdownOutput = cluster.output.slice(outputOffset);
    t.notRegex(shutdownOutput, /transferring|warn|error|lost|killed/, shutdownOutput);
    t.is(shutdownOutput.match(/n\d {2}stopped/g)?.length, 3, shutdownOutput);
    t.deepEqual(pids.filter(isAlive), []);
  },
);

test.serial('all servers exit when the dev process is killed', async t => {
  const [port = 0] = await freePorts(1);
  const cluster = await LocalCluster.start(t, '--port', String(port));
  await cluster.waitForOutput(/ready in/);
  const pids = ['n0', 'n1', 'n2'].map(name => cluster.serverPid(name));
  cluster.process.kill('SIGKILL');
  await until('all servers to exit', () => !pids.some(isAlive));
  t.notRegex(cluster.output, /transferring/);
});

test.serial(
  'the dev command stops restarting a server that crashes five times in a minute',
  async t => {
    const [port = 0] = await freePorts(1);
    const cluster = await LocalCluster.start(t, '--port', String(port));
    await cluster.waitForOutput(/ready in/);
    let pid = cluster.serverPid('n1');
    process.kill(pid, 'SIGKILL');
    for (let count = 2; count <= 5; count += 1) {
      pid = await cluster.waitForRestart('n1', pid);
      process.kill(pid, 'SIGKILL');
      await cluster.waitForOutput(/n1 was killed/, count);
    }
    const [line] = await cluster.waitForOutput(/n1 was killed.*will not be restarted.*/);
    t.regex(line, /2 of 3 servers running; it failed 5 times within a minute/);
  },
);

test.serial('the dev command picks the next free HTTP port unless --port was given', async t => {
  const blocker = createServer().on('error', () => undefined);
  await new Promise<void>(resolve => {
    blocker.once('error', () => resolve());
    blocker.listen(8000, '127.0.0.1', () => resolve());
  });
  t.teardown(() => blocker.close());
  const cluster = await LocalCluster.start(t);
  const [, port] = await cluster.waitForOutput(/port 8000 is in use; serving HTTP on (\d+)/);
  await cluster.waitForOutput(new RegExp(`HTTP +http://127\\.0\\.0\\.1:${port} `));

  const strict = await LocalCluster.start(t, '--port', '8000');
  await strict.waitForOutput(/cannot listen on 127\.0\.0\.1:8000: the port is in use/);
  t.is(await until('the process to exit', () => strict.process.exitCode ?? undefined), 1);
});

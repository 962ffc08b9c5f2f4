import test from 'ava';
import { readCodeBlocks } from '../docs/pages.ts';
import { freePorts, reservePortBlock } from '../fixtures/free-ports.ts';
import { installTarball } from '../fixtures/package-managers.ts';
import { startProgram } from '../fixtures/programs.ts';

const [program, printed = ''] = readCodeBlocks(
  'README.md',
  'Commit an event, a key and a job together',
);

for (const manager of ['npm', 'pnpm', 'yarn'] as const) {
  test.serial(`the tarball runs dev and the README's program with ${manager}`, async t => {
    const project = await installTarball(t, manager);
    const [port] = await freePorts(1);
    const dev = startProgram(t, project.toCommand('gossip-raft', 'dev', '--port', `${port}`), {
      cwd: project.folder,
      env: { ...project.env, GOSSIP_RAFT_RPC_PORT: `${await reservePortBlock()}` },
      detached: true,
    });
    // Like Ctrl-C, this reaches `dev` behind the package manager.
    t.teardown(async () => {
      if (dev.child.exitCode !== null) return;
      process.kill(-Number(dev.child.pid), 'SIGINT');
      await dev.waitFor(/client +stopped/);
    });
    await dev.waitFor(/Ctrl-C/);
    project.write('order.mjs', program.replace(':8000', `:${port}`));
    t.is(await project.exec('node', 'order.mjs'), printed.trim());
  });
}

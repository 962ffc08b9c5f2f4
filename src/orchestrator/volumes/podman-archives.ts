import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { basename, dirname } from 'node:path';
import { pipeline } from 'node:stream/promises';
import type { ContainerEngine } from '../drivers/container/container-engine.ts';
import type { VolumeArchives } from './volume-store.ts';

/*
 * Podman's archive API replaces every owner with the container's user, so GNU tar reads and writes
 * the volume's directory instead.
 */

const commonFlags = [
  ...['--numeric-owner', '--acls', '--xattrs'],
  ...['--xattrs-include=user.*', '--xattrs-include=security.capability'],
];
const errorOutputMaxLength = 300;

export const createPodmanArchives = (engine: ContainerEngine): VolumeArchives => ({
  // Without an owner, Podman resets the directory's owner and mode when it is first mounted.
  copyOptions: { o: 'uid=0,gid=0' },
  async *read(volume, signal) {
    const { tar, exited } = await runTar(
      engine,
      volume,
      ['--create', '--format=pax', '--sort=name'],
      signal,
    );
    try {
      tar.stdin.end();
      yield* tar.stdout;
      await exited;
    } finally {
      tar.kill();
    }
  },
  async write(volume, archive, signal) {
    const flags = ['--extract', '--same-owner', '--same-permissions'];
    const { tar, exited } = await runTar(engine, volume, flags, signal);
    const [input, exit] = await Promise.allSettled([pipeline(archive, tar.stdin), exited]);
    // If tar gave up first, its message explains the broken pipe.
    const isBrokenPipe =
      input.status === 'rejected' &&
      ['EPIPE', 'ERR_STREAM_PREMATURE_CLOSE'].includes(input.reason.code);
    if (input.status === 'rejected' && !isBrokenPipe) throw input.reason;
    if (exit.status === 'rejected') throw exit.reason;
  },
});

async function runTar(
  { api }: ContainerEngine,
  volume: string,
  flags: readonly string[],
  signal: AbortSignal,
): Promise<{ readonly tar: ChildProcessWithoutNullStreams; readonly exited: Promise<void> }> {
  const { Mountpoint: path } = await api.getVolume(volume).inspect();
  const args = [
    ...flags,
    ...commonFlags,
    '--file=-',
    `--directory=${dirname(path)}`,
    basename(path),
  ];
  // The files of a rootless engine belong to subordinate IDs, which only its user namespace maps.
  const tar =
    process.getuid?.() === 0
      ? spawn('tar', args, { signal })
      : spawn('podman', ['unshare', 'tar', ...args], { signal });
  let errorOutput = '';
  tar.stderr.on('data', chunk => {
    errorOutput = `${errorOutput}${chunk}`.slice(0, errorOutputMaxLength);
  });
  const exited = once(tar, 'close').then(([code]) => {
    if (code !== 0) throw new Error(errorOutput.split('\n')[0] || `tar ended with code ${code}`);
  });
  exited.catch(() => undefined);
  return { tar, exited };
}

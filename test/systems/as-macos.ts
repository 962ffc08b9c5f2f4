import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { type ListenOptions, Server } from 'node:net';
import { createSystemError, pretendPlatform, wrap } from './pretend.ts';

/*
 * Preload with `--require`. Makes Node.js on Linux behave like macOS where the two differ for us:
 * the platform's name, no /proc, /sys or abstract sockets, short socket paths, and slow syncs.
 */

/** Node.js on macOS flushes the drive's cache for each sync. */
const syncDelayMs = 20;
const socketPathMaxBytes = 103;
/** A test may replace the global function. */
const { setTimeout } = globalThis;

pretendPlatform('darwin');

const hide = (path: unknown): unknown =>
  typeof path === 'string' ? path.replace(/^\/(?:proc|sys)(?=\/|$)/, '/dev/missing$&') : path;

for (const name of ['access', 'exists', 'open', 'readdir', 'readFile', 'readlink', 'stat'])
  for (const [owner, key] of [
    [fs, name],
    [fs, `${name}Sync`],
    [fs.promises, name],
  ] as const)
    if (key in owner)
      wrap(
        owner,
        key,
        original =>
          (path, ...rest) =>
            original(hide(path), ...rest),
      );

for (const name of ['fsync', 'fdatasync']) {
  wrap(
    fs,
    name,
    original =>
      (...args) =>
        setTimeout(original, syncDelayMs, ...args),
  );
  wrap(fs, `${name}Sync`, original => descriptor => {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, syncDelayMs);
    return original(descriptor);
  });
}

wrap(
  Server.prototype,
  'listen',
  original =>
    function (this: unknown, target, ...rest) {
      const path = typeof target === 'string' ? target : (target as ListenOptions | null)?.path;
      if (!path?.startsWith('\0') && Buffer.byteLength(path ?? '') <= socketPathMaxBytes)
        return original.call(this, hide(target), ...rest);
      process.nextTick(() => (this as Server).emit('error', createSystemError('EINVAL', path)));
      return this;
    },
);

syncBuiltinESMExports();

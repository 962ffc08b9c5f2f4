import { posix } from 'node:path';
import { z } from 'zod';
import { nameMaxBytes } from '../../machines/services/unit.ts';

/* Rules that both the Compose parser and the server's command validation enforce. */

const nameRule = `expected a name of letters, digits, "-", "_" and ".", of at most ${nameMaxBytes}`;

/** Of deployments, services, networks and volumes: one that engines, hosts and paths can have. */
export const composeName = z
  .string({ error: nameRule })
  .regex(/^[A-Za-z0-9][\w.-]*$/, { error: nameRule })
  .max(nameMaxBytes, { error: nameRule });

/** They decide which program runs, or what runs in it. */
export const decidingNames = /^(?:PATH|NODE_OPTIONS|BASH_ENV|ENV|LD_.*|DYLD_.*)$/;

const pathError = 'expected an absolute path without ".."';
export const absolutePath = z
  .string({ error: pathError })
  .refine(path => path.startsWith('/') && !path.split('/').includes('..') && !path.includes('\0'), {
    error: pathError,
  });

/** Whoever reaches them rules the server; a folder above them holds them. */
const enginePaths = [
  '/var/run/docker.sock',
  '/run/docker.sock',
  '/run/podman/podman.sock',
  '/run/containerd/containerd.sock',
];
export const holdsEngine = (path: string): boolean => {
  const folder = posix.normalize(`${path}/`);
  return /\.sock\/$/.test(folder) || enginePaths.some(one => `${one}/`.startsWith(folder));
};

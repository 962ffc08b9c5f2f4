import { posix } from 'node:path';
import { z } from 'zod';
import { nameMaxBytes } from '../../machines/services/unit.ts';

/* Rules that both the Compose parser and the server's command validation enforce. */

const nameError = `expected a name of letters, digits, "-", "_" and ".", up to ${nameMaxBytes} bytes`;

/** A deployment, service, network or volume name, safe as a container, host or file name. */
export const composeNameSchema = z
  .string({ error: nameError })
  .regex(/^[A-Za-z0-9][\w.-]*$/, { error: nameError })
  .max(nameMaxBytes, { error: nameError });

/** Environment variables that change which program runs or which code it loads. */
export const unsafeVariablePattern = /^(?:PATH|NODE_OPTIONS|BASH_ENV|ENV|LD_.*|DYLD_.*)$/;

const pathError = 'expected an absolute path without ".."';
export const absolutePathSchema = z
  .string({ error: pathError })
  .refine(path => path.startsWith('/') && !path.split('/').includes('..') && !path.includes('\0'), {
    error: pathError,
  });

/** Container engine sockets. Mounting one, or a parent directory, gives control of the server. */
const engineSocketPaths = [
  '/var/run/docker.sock',
  '/run/docker.sock',
  '/run/podman/podman.sock',
  '/run/containerd/containerd.sock',
];
export const exposesEngineSocket = (path: string): boolean => {
  const directory = posix.normalize(`${path}/`);
  return (
    /\.sock\/$/.test(directory) ||
    engineSocketPaths.some(socket => `${socket}/`.startsWith(directory))
  );
};

import { fileURLToPath } from 'node:url';
import { packageRoot } from '../common/platform/package.ts';

/** Path of the CLI entry point, for child processes. */
export const mainPath = fileURLToPath(new URL('dist/main.js', packageRoot));

/**
 * Node.js flags for server and gateway processes. Buffers count towards V8's old-space limit, which
 * starts small. With the default, a full garbage collection runs after every 2 MB of journal
 * entries and takes as long as all other work.
 *
 * Source maps stay off. grpc-js reads a stack trace whenever a call fails, and Node.js would block
 * to decode the maps at the first such failure, typically during a failover.
 */
export const nodeFlags: readonly string[] = ['--initial-old-space-size=80'];

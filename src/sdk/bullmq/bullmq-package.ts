// With named imports, an older BullMQ would cause a SyntaxError before the check below.
import * as bullmq from 'bullmq';
import { StartupError } from '../../common/errors/startup-error.ts';
import readVersion from './read-version.cts';

// The peer dependency allows any version, or npm would refuse to install this package beside
// BullMQ 5, even for a project that uses only locks.
const version = (readVersion as () => string | undefined)() ?? '';
if (/^(?:[0-5]|6\.[01])\./.test(version)) {
  throw new StartupError(
    `gossip-raft/bullmq needs BullMQ 6.2 or later, but ${version} is installed; run "npm install bullmq@6"`,
  );
}

export const { ConnectionClosedError, QueueKeys, RedisQueueBackend } = bullmq;

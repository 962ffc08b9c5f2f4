import type { ConditionDefinitions } from './definition.ts';

/** Disks that are slow, have failed or have damaged files. */
export const integrityConditions = {
  diskStalled: {
    check: 'disk',
    severity: 'error',
    summary: "A server's disk writes have stalled",
    remedy: 'Check its disk and kernel log. The server resumes when the disk responds.',
  },
  diskFailed: {
    check: 'disk',
    severity: 'error',
    summary: 'A server cannot write to its data directory, and stops at its next write',
    remedy: 'Check the disk, mount and permissions.',
    alert: 'GossipRaftServerDown',
  },
  diskSlow: {
    check: 'disk',
    severity: 'warning',
    summary: 'A disk sync takes over 100 ms',
    remedy: 'Move the data directory to a local SSD, or stop other heavy use of its disk.',
    isAdvisory: true,
    alert: 'GossipRaftSlowDisk',
  },
  corruptFiles: {
    check: 'disk',
    severity: 'error',
    summary: 'A server has corrupt files',
    remedy:
      'Check the disk. Archives and metadata are repaired from peers; for a log file, restart the server.',
  },
} as const satisfies ConditionDefinitions;

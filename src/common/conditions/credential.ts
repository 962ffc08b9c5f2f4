import type { ConditionDefinitions } from './definition.ts';

/** Certificates and tokens. */
export const credentialConditions = {
  certificateExpiring: {
    check: 'certificates',
    severity: 'warning',
    summary: 'A certificate in use expires soon',
    remedy:
      'Renew it with "gossip-raft tls issue", or replace a CA with "gossip-raft tls rotate-ca".',
  },
  certificateExpired: {
    check: 'certificates',
    severity: 'error',
    summary: 'A certificate in use has expired',
    remedy:
      'Renew it with "gossip-raft tls issue", or replace a CA with "gossip-raft tls rotate-ca".',
  },
  certificateRevoked: {
    check: 'certificates',
    severity: 'error',
    summary: 'A member presents a revoked certificate',
    remedy: 'Run "gossip-raft tls issue server NAME" and copy the new files to that server.',
  },
  certificateUntrusted: {
    check: 'certificates',
    severity: 'error',
    summary: "Some servers do not trust the CA of a member's certificate",
    remedy: 'Copy the current ca.pem to every server.',
  },
  certificateLacksAddress: {
    check: 'certificates',
    severity: 'warning',
    summary: "A server's certificate does not name its address, so HTTPS clients refuse it there",
    remedy: 'Run "gossip-raft tls issue server NAME" and copy the new files to that server.',
    // Peers verify the server's name instead, and clients may use another of its hosts.
    isAdvisory: true,
  },
  securityModeMismatch: {
    check: 'certificates',
    severity: 'warning',
    summary: 'The security modes of the servers differ',
    remedy: 'Finish securing the cluster; "gossip-raft security status" shows the next step.',
    isAdvisory: true,
  },
  securityIncomplete: {
    check: 'certificates',
    severity: 'warning',
    summary: 'The security mode still admits callers without a token',
    remedy: 'Finish securing the cluster; "gossip-raft security status" shows the next step.',
    isAdvisory: true,
  },
  securityFilesInvalid: {
    check: 'certificates',
    severity: 'warning',
    summary: 'A process cannot load its certificates or security settings',
    remedy: 'Correct the file. The process rereads it without a restart.',
  },
  adminAccessExpiring: {
    check: 'certificates',
    severity: 'warning',
    summary: 'The last valid admin token expires soon',
    remedy: 'Create another one with "gossip-raft token create USER".',
  },
  adminAccessExpired: {
    check: 'certificates',
    severity: 'error',
    summary: 'No admin has a valid token',
    remedy: 'Run "gossip-raft token recover SERVER" on the machine of a server.',
  },
} as const satisfies ConditionDefinitions;

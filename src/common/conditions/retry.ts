import type { ConditionDefinitions } from './definition.ts';

const keysRemedy =
  'Raise limits.idempotencyMaxBytes, which is capped at a quarter of the memory quota, or have the caller use fewer idempotency keys and smaller results. The SDK needs no key of its own.';
const sessionsRemedy =
  'Have the caller reuse one gRPC client instead of connecting for each write, or use the HTTP API.';

/** The tables that make retries safe: idempotency keys, the records of SDK writes, and sessions. */
export const retryConditions = {
  idempotencyNearlyFull: {
    check: 'limits',
    severity: 'warning',
    summary: 'The idempotency table is nearly full',
    remedy: keysRemedy,
    limits: ['limits.idempotencyMaxBytes'],
  },
  idempotencyFull: {
    check: 'limits',
    severity: 'error',
    summary: 'Writes with a new idempotency key are refused',
    remedy: keysRemedy,
    limits: ['limits.idempotencyMaxBytes', 'idempotencyFull'],
  },
  retryWindowShort: {
    check: 'limits',
    severity: 'warning',
    summary:
      'The records of SDK writes are evicted early, so retries can end with an unknown outcome',
    remedy: 'Have the caller reuse one client instead of creating one for each write.',
    limits: ['Records for retries'],
  },
  sessionsNearlyFull: {
    check: 'limits',
    severity: 'warning',
    summary: 'New sessions nearly fill the session table within a minute',
    remedy: sessionsRemedy,
    limits: ['Records for retries'],
  },
  sessionsFull: {
    check: 'limits',
    severity: 'error',
    summary: 'Sessions are evicted within a minute, so retries can end with an unknown outcome',
    remedy: sessionsRemedy,
    limits: ['Records for retries'],
  },
} as const satisfies ConditionDefinitions;

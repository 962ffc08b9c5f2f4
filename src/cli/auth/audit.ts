import { authLimits } from '../../machines/auth/state.ts';
import type { ClientOptions } from '../support/access.ts';
import { formatRow, printResult } from '../support/print.ts';
import { commandTimeoutMs } from '../support/with-client.ts';
import { formatTime, leaseReadOptions, withUserClient } from './requests.ts';

type AuditOptions = ClientOptions & { readonly after?: number };

/** `gossip-raft audit`: prints the retained audit records, oldest first. */
export const listAuditRecords = ({ after = 0, ...options }: AuditOptions): Promise<void> =>
  withUserClient(options, async client => {
    const input = { after, limit: authLimits.auditRecords };
    const { answer } = await client.query('auth.audit', input, leaseReadOptions, commandTimeoutMs);
    const firstRecordNumber = answer.records[0]?.number ?? 0;
    if (firstRecordNumber > after + 1) {
      process.stderr.write(
        `records ${after + 1} to ${firstRecordNumber - 1} are no longer retained\n`,
      );
    }
    for (const { number, atMs, author, action } of answer.records) {
      const time = formatTime(atMs);
      const row = formatRow(String(number), time, author, action);
      printResult(options, { number, time, author, action }, row);
    }
  });

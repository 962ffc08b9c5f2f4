import type { ClientOptions } from '../support/access.ts';
import { formatRow, printResult } from '../support/print.ts';
import { withAuth } from './with-auth.ts';

type AuditOptions = ClientOptions & { readonly after?: number };

/** `gossip-raft audit`: prints the retained audit records, oldest first. */
export const listAuditRecords = ({ after = 0, ...options }: AuditOptions): Promise<void> =>
  withAuth(options, async api => {
    const { records } = await api.call('GET /v1/auth/audit', {
      query: { after },
      expects: 'records',
    });
    const firstRecordNumber = records[0]?.number ?? 0;
    if (firstRecordNumber > after + 1) {
      process.stderr.write(
        `records ${after + 1} to ${firstRecordNumber - 1} are no longer retained\n`,
      );
    }
    for (const { number, at: time, author, action } of records) {
      const row = formatRow(String(number), time, author, action);
      printResult(options, { number, time, author, action }, row);
    }
  });

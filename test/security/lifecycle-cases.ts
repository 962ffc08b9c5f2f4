import assert from 'node:assert/strict';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { loadSecuredConfiguration } from '../../src/cli/security/configuration-file.ts';
import { readLocalSerial } from '../../src/cli/security/local-certificates.ts';
import { type ClusterRecords, planRotation } from '../../src/cli/security/rotation-plan.ts';
import { dayMs } from '../../src/common/units.ts';
import {
  describeCredentials,
  listCredentialConditions,
} from '../../src/security/credential-conditions.ts';
import { CredentialStore } from '../../src/security/credential-store.ts';
import { DenialLog } from '../../src/security/denial-log.ts';
import { listExpiryConditions } from '../../src/security/expiry.ts';
import { addRevocations, readRevocations } from '../../src/security/revocation-file.ts';
import { createToken } from '../../src/security/token.ts';
import type { Case } from '../fixtures/cases.ts';
import { TestSecurity } from '../fixtures/test-security.ts';
import { createScratchFolder, n0 } from './scratch.ts';

async function withFiles(
  run: (security: TestSecurity, path: string, folder: string) => Promise<void>,
): Promise<void> {
  const cleanUps: (() => void)[] = [];
  const folder = createScratchFolder({ teardown: cleanUp => cleanUps.push(cleanUp) });
  try {
    const path = join(folder, 'cluster.json');
    const nodes = { n0: 'localhost:1', n1: 'localhost:2' };
    const https = { cert: 'web.pem', key: 'web.key' };
    writeFileSync(path, JSON.stringify({ nodes, security: { https } }));
    await run(await TestSecurity.create(folder, ['n0', 'n1', 'n2']), path, folder);
  } finally {
    for (const cleanUp of cleanUps) cleanUp();
  }
}

async function writeHttps({ authority }: TestSecurity, folder: string, days: number) {
  const { cert, key } = await authority.issue({ kind: 'gateway', name: 'web' }, { days });
  writeFileSync(join(folder, 'web.pem'), cert);
  writeFileSync(join(folder, 'web.key'), key);
  return cert.trim();
}

/** Cases for the life of a certificate: expiry, revocation and rotation, and for denial logs. */
export const lifecycleCases: readonly Case[] = [
  {
    title:
      'a missing or expired HTTPS certificate is reported, does not throw, and is replaced by a renewed one',
    run: () =>
      withFiles(async (security, path, folder) => {
        let store: CredentialStore | undefined;
        assert.doesNotThrow(() => {
          store = new CredentialStore({ path }, { identity: n0, servesHttps: true });
        });
        const opened = store as CredentialStore;
        opened.close();
        const expectAfterReload = (codes: readonly string[], cert: string | undefined): void => {
          opened.reload();
          opened.reload();
          const conditions = listCredentialConditions(
            { server: 'n0' },
            describeCredentials(opened),
          );
          assert.deepEqual(
            conditions.map(({ code }) => code),
            codes,
          );
          assert.equal(opened.current.tls?.https?.cert.trim(), cert);
        };
        expectAfterReload(['securityFilesInvalid'], undefined);
        expectAfterReload(['certificateExpired'], await writeHttps(security, folder, -1));
        // With the day by which it is backdated, less than a quarter of its lifetime is left.
        expectAfterReload(['certificateExpiring'], await writeHttps(security, folder, 0.25));
        expectAfterReload([], await writeHttps(security, folder, 10));
        const valid = await writeHttps(security, folder, 60);
        expectAfterReload([], valid);
        await writeHttps(security, folder, -1);
        expectAfterReload(['securityFilesInvalid'], valid);
        rmSync(join(folder, 'web.key'));
        const { cert } = await security.issue(n0);
        expectAfterReload(['securityFilesInvalid'], valid);
        assert.equal(opened.current.tls?.own?.cert.trim(), cert.trim());
      }),
  },
  {
    title:
      'an expiry is reported in the last quarter of the lifetime, at most 90 days ahead, and lowers health in the last 14 days',
    run: () => {
      const nowMs = 5000 * dayMs;
      const assess = (kind: string, lifetimeDays: number, leftDays: number) => {
        const expiresAtMs = nowMs + leftDays * dayMs;
        const validFromMs = expiresAtMs - lifetimeDays * dayMs;
        const certificate = {
          kind,
          subject: 'CN=a',
          serial: '01',
          fingerprint: '',
          validFromMs,
          expiresAtMs,
        };
        const [report] = listExpiryConditions(
          { url: 'https://gateway.test' },
          [certificate],
          nowMs,
        );
        return report?.isAdvisory ? 'advisory' : report?.code;
      };
      const rows = [
        [3650, 91, undefined],
        [3650, 90, 'advisory'],
        [3650, 14, 'certificateExpiring'],
        [3650, 0, 'certificateExpired'],
        [90, 23, undefined],
        [90, 22, 'advisory'],
        [90, 14, 'certificateExpiring'],
        [1, 0.26, undefined],
        [1, 0.25, 'certificateExpiring'],
      ] as const;
      for (const kind of ['server', 'gateway', 'ca', 'intermediate', 'https']) {
        for (const [lifetime, left, expected] of rows)
          assert.equal(assess(kind, lifetime, left), expected, `${kind} ${lifetime} ${left}`);
        // cert-manager renews when a third is left.
        for (const lifetime of [1 / 24, 1, 7, 30, 90, 365, 3650])
          assert.equal(assess(kind, lifetime, lifetime / 3), undefined);
      }
    },
  },
  {
    title: 'a CA rotation skips removed servers and revoked holders, with and without the cluster',
    run: () =>
      withFiles(async (security, path) => {
        const { directory } = security;
        const [ann, bob] = [
          { kind: 'user', name: 'ann' } as const,
          { kind: 'user', name: 'bob' } as const,
        ];
        for (const user of [ann, bob]) await security.issue(user);
        const listReissued = (cluster?: ClusterRecords): string =>
          planRotation(loadSecuredConfiguration(path), cluster)
            .flatMap(({ identity, skipReason }) => (skipReason ? [] : identity.name))
            .join();
        const members = new Map([
          ['n0', 'localhost'],
          ['n3', 'localhost'],
        ]);
        const revokedSerials = [readLocalSerial(directory, ann) ?? ''];
        assert.equal(listReissued({ members, revokedSerials }), 'n0,n3,gateway,bob');
        assert.equal(listReissued(), 'n0,n1,gateway,ann,bob');
        for (const identity of [bob, { ...n0, name: 'n1' }]) {
          const serial = readLocalSerial(directory, identity) ?? '';
          addRevocations(directory, [{ serial, name: identity.name, expiresAtMs: 0 }]);
        }
        assert.equal(listReissued(), 'n0,gateway,ann');
        writeFileSync(join(directory, 'revoked.jsonl'), '\n{"serial"', { flag: 'a' });
        assert.throws(() => readRevocations(directory), /revoked.jsonl: line 4 is invalid/);
      }),
  },
  {
    title: 'the denial log limits its rate per caller and in total, and counts the rest',
    run: () => {
      const lines: string[] = [];
      const log = new DenialLog(line => lines.push(line));
      for (let port = 1; port <= 100; port += 1)
        log.record({ address: `127.0.0.1:${port}`, caller: 'token a', detail: '' });
      assert.equal(lines.length, 3);
      for (let id = 0; id < 100; id += 1)
        log.record({ address: '::1', caller: `token ${id}`, detail: '' });
      log.flush();
      assert.deepEqual(lines.slice(20), ['suppressed 180 more denials']);
    },
  },
  {
    title: "the denial log escapes and truncates a client's text, and removes secrets from it",
    run: () => {
      const lines: string[] = [];
      const log = new DenialLog(line => lines.push(line));
      const { token, id } = createToken();
      log.record({
        address: '::1',
        caller: undefined,
        detail: `${token}\n\x1b[2J${'x'.repeat(9000)}`,
      });
      log.flush();
      assert.match(lines.join(), new RegExp(String.raw`: grt_${id}_\.\.\.\\n\\u001b\[2Jx{1,500}$`));
    },
  },
];

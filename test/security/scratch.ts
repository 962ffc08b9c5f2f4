import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { SecurityMode } from '../../src/config/security-settings.ts';
import { CredentialStore } from '../../src/security/credential-store.ts';
import { TestSecurity } from '../fixtures/test-security.ts';

export type Owner = { teardown(run: () => void): void };

export const n0 = { kind: 'server', name: 'n0' } as const;
export const n1 = { kind: 'server', name: 'n1' } as const;

export function createScratchFolder(t: Owner): string {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-'));
  t.teardown(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

/**
 * Creates the TLS files and credential store of server n0. If `initialMode` is undefined, the
 * configuration has no `security` section.
 */
export async function createStore(t: Owner, initialMode: SecurityMode | undefined) {
  const folder = createScratchFolder(t);
  const security = await TestSecurity.create(folder, ['n0']);
  const path = join(folder, 'cluster.json');
  const writeMode = (mode: SecurityMode | undefined): void =>
    writeFileSync(
      path,
      JSON.stringify({ nodes: { n0: 'localhost:1' }, security: mode && { mode } }),
    );
  writeMode(initialMode);
  const warnings: string[] = [];
  const store = new CredentialStore({ path }, { identity: n0, warn: text => warnings.push(text) });
  t.teardown(() => store.close());
  return { store, security, path, warnings, writeMode };
}

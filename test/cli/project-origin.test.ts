import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { addOrigin, type Origin, readOrigin } from '../../src/api/services/origin.ts';
import { findOrigin, isOtherProject } from '../../src/cli/services/project-origin.ts';
import { encodeUtf8 } from '../../src/common/codec/byte-string.ts';
import { findOriginLine } from '../../src/machines/services/redact.ts';
import { sourceMaxBytes } from '../../src/machines/services/state.ts';

function createProject(t: ExecutionContext, remote?: string, path = 'deploy'): Origin {
  const cwd = mkdtempSync(join(tmpdir(), 'gossip-raft-origin-'));
  t.teardown(() => rmSync(cwd, { recursive: true }));
  mkdirSync(join(cwd, path), { recursive: true });
  if (remote !== undefined) {
    execFileSync('git', ['init', '--quiet'], { cwd });
    execFileSync('git', ['remote', 'add', 'origin', remote], { cwd });
  }
  return findOrigin(join(cwd, path));
}

test('every clone of a repository is the same project, and another repository or path is not', t => {
  const shop = createProject(t, 'git@git.example:Acme/shop.git');
  t.is(shop.repository, 'acme/shop/deploy');
  for (const url of ['https://ci:secret@git.example/acme/shop/', 'ssh://git.example:22/acme/shop'])
    t.false(isOtherProject(shop, createProject(t, url)), url);
  t.true(isOtherProject(shop, createProject(t, 'git@git.example:other/shop.git')));
  t.true(isOtherProject(shop, createProject(t, 'git@git.example:acme/shop.git', 'blog/deploy')));
  t.is(createProject(t, 'https://ci:secret@git.example/shop', '.').repository, 'git.example/shop');
});

test('without a repository, a project is another one while its folder exists', t => {
  const [shop, blog] = [createProject(t), createProject(t)];
  t.false(isOtherProject(shop, shop));
  t.true(isOtherProject(shop, blog));
  rmSync(shop.folder, { recursive: true });
  t.false(isOtherProject(shop, blog));
});

test('only the origin survives the redaction of a source, and an invalid one is ignored', t => {
  const origin = { folder: '/café\nServiceType', repository: null };
  const source = addOrigin(encodeUtf8('password: secret'), origin);
  t.notRegex(source, /ServiceType/);
  t.notRegex(findOriginLine(source), /secret/);
  t.deepEqual(readOrigin(findOriginLine(source)), origin);
  for (const text of ['', '# gossip-raft origin 7b\n', '# gossip-raft origin 7b7d\n'])
    t.is(readOrigin(encodeUtf8(text)), null);
  t.is(addOrigin(encodeUtf8('#'.repeat(sourceMaxBytes)), origin).length, sourceMaxBytes);
});

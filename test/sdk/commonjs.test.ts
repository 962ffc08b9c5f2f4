import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import test, { type ExecutionContext } from 'ava';

const { exports } = JSON.parse(readFileSync('package.json', 'utf8')) as { exports: object };
const entries = Object.keys(exports)
  .filter(path => !path.endsWith('.json'))
  .map(path => `gossip-raft${path.slice(1)}`);

/** Runs a program that has `import`, `require`, `assert` and the names of the `entries`. */
function runProgram(t: ExecutionContext, program: string, ...flags: readonly string[]): void {
  const source = `
    import assert from 'node:assert/strict';
    import { createRequire } from 'node:module';
    const require = createRequire(process.cwd() + '/');
    const entries = ${JSON.stringify(entries)};
    ${program}`;
  const options = [...flags, '--input-type=module', '--eval', source];
  // A preload in NODE_OPTIONS may need what the flags turn off.
  const env = { ...process.env, NODE_OPTIONS: '' };
  const { status, stderr } = spawnSync(process.execPath, options, { encoding: 'utf8', env });
  t.is(status, 0, stderr);
}

test('require() and import load the same modules where require() supports ES modules', t => {
  runProgram(
    t,
    `for (const entry of entries) {
      assert.equal(require.resolve(entry), require('node:url').fileURLToPath(import.meta.resolve(entry)));
    }`,
  );
});

test('where require() cannot load ES modules, it gets the same exports, and instanceof accepts both copies', t => {
  const program = `
    for (const entry of entries) {
      const [required, imported] = [require(entry), await import(entry)];
      assert.deepEqual(Object.keys(required).sort(), Object.keys(imported).sort());
      const classes = Object.keys(imported).filter(name => /^[A-Z]/.test(name));
      for (const name of classes) {
        const [A, B] = [required[name], imported[name]];
        assert.notEqual(A.prototype, B.prototype, name);
        assert.equal(A.name, B.name);
        assert.ok(Object.create(A.prototype) instanceof B, name);
        assert.ok(Object.create(B.prototype) instanceof A, name);
        class Derived extends A {}
        assert.ok(Object.create(Derived.prototype) instanceof Derived, name);
        assert.ok(!(Object.create(A.prototype) instanceof Derived), name);
        for (const other of [new Error(), {}, null, name]) assert.ok(!(other instanceof A), name);
      }
    }
    const [sdk, jobs] = [require('gossip-raft/client'), await import('gossip-raft/jobs')];
    assert.equal(sdk.ClusterError, require('gossip-raft/jobs').ClusterError);
    const cluster = jobs.connect();
    await sdk.createClient({ cluster }).close();
    await new (require('gossip-raft/jobs').Queue)(cluster, 'mail').close();
    cluster.close();`;
  runProgram(t, program, '--no-experimental-require-module');
});

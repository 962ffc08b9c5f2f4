import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { promisify } from 'node:util';
import test from 'ava';
import { pages } from '../docs/pages.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';

/* Runs the curl examples from the documentation and from error hints against a real cluster. */

const run = promisify(execFile);
const documents = pages.map(({ path }) => path);
const base = 'http://127.0.0.1:8000';
/** Time limit for curl, needed because a watch never ends. */
const timeoutSeconds = 3;

type Example = {
  readonly document: string;
  readonly line: string;
  /** The example response that follows the command in the document, if any. */
  readonly documented: string | undefined;
};

function extractExamples(document: string): Example[] {
  const blocks = [...readFileSync(document, 'utf8').matchAll(/```(\w+)\n([\s\S]*?)```/g)];
  return blocks.flatMap(([, language, text = ''], index) => {
    if (language !== 'sh') return [];
    const lines = text
      .replaceAll('\\\n', '')
      .split('\n')
      .filter(line => line.startsWith('curl '));
    const [, nextLanguage, nextText] = blocks[index + 1] ?? [];
    const documented = nextLanguage === 'json' ? nextText : undefined;
    return lines.map((line, lineIndex) => ({
      document,
      line,
      documented: lineIndex === lines.length - 1 ? documented : undefined,
    }));
  });
}

async function runCurl(line: string, url: string): Promise<{ status: number; text: string }> {
  const command = `${line.replaceAll(base, url)} -m ${timeoutSeconds} -w '\\n%{http_code}'`;
  const { stdout } = await run('sh', ['-c', command]).catch((error: { stdout: string }) => error);
  const index = stdout.lastIndexOf('\n');
  return { status: Number(stdout.slice(index + 1)), text: stdout.slice(0, index) };
}

test('every curl example in the documentation succeeds and returns the documented fields', async t => {
  const examples = documents.flatMap(extractExamples);
  t.true(examples.length >= 30, `${examples.length} lines`);
  const cluster = await TestCluster.start(t);
  for (const { document, line, documented } of examples) {
    t.true(line.includes(base), `${document}: ${line}`);
    const { status, text } = await runCurl(line, cluster.url);
    const context = `${document}: ${line}\n${text}`;
    t.true(status >= 200 && status < 300, `${status} ${context}`);
    if (documented === undefined) continue;
    const names = (json: string): Set<string> => new Set(Object.keys(JSON.parse(json)));
    t.deepEqual(names(text), names(documented), context);
  }
});

test('the curl command suggested in an error hint succeeds', async t => {
  const cluster = await TestCluster.start(t, { count: 1 });
  const rejectedCommands = [
    `curl -s -X POST ${base}/v1/kv/visits/incr`,
    `curl -s -X POST '${base}/v1/kv/it%27s/incr?by=2'`,
    `curl -s -X PUT ${base}/v1/members/n3 -d '{"address":"localhost:50054"}'`,
    `curl -s -X POST ${base}/v1/txn -d '{"then":[]}'`,
    `curl -s -X POST ${base}/v1/locks/door/acquire -d '{"holder":"me","ttl":10}'`,
    `curl -s -X POST ${base}/put_all -d '[{"hello":"world"}]'`,
    `curl -s -X POST ${base}/put_key -d '{"hello":"world"}'`,
  ];
  for (const line of rejectedCommands) {
    const { status, text } = await runCurl(`${line} -H 'Origin: ${base}'`, cluster.url);
    t.true(status === 403 || status === 415, `${line}: ${text}`);
    const { hint } = JSON.parse(text) as { hint: string };
    const [, documented = ''] = /(curl .*)$/.exec(hint) ?? [];
    const response = await runCurl(documented.replace('curl ', 'curl -s '), cluster.url);
    t.true(response.status >= 200 && response.status < 300, `${documented}: ${response.text}`);
  }
});

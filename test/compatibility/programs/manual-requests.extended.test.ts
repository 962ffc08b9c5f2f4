import { execFile } from 'node:child_process';
import { testUnless } from '../../fixtures/prerequisites.ts';
import { missingRelease } from '../../fixtures/release-build.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { previousRelease } from '../release-table.ts';
import { type CodeBlock, listCodeBlocks } from './code-blocks.ts';
import { ReleaseProject } from './release-project.ts';

const requestsMin = 17;

testUnless(missingRelease(previousRelease))(
  `the curl commands in the manual of ${previousRelease} return the documented fields`,
  async t => {
    const project = await ReleaseProject.create(t);
    const cluster = await TestCluster.start(t);
    const requests = listRequests(listCodeBlocks());
    t.true(requests.length >= requestsMin);
    for (const { command, documented } of requests) {
      const redirected = project.redirect(command, cluster.url);
      if (!redirected.includes(cluster.url)) throw new Error(`unknown target in: ${command}`);
      const { status, body } = await runCurl(redirected, project.root);
      const context = `${command}\n${status} ${body}`;
      t.true(status >= 200 && status < 300, context);
      if (documented === undefined) continue;
      const fields = Object.keys(JSON.parse(body));
      const missing = Object.keys(JSON.parse(documented)).filter(name => !fields.includes(name));
      t.deepEqual(missing, [], context);
    }
  },
);

/** A JSON block after a shell block documents the response to its last command. */
function listRequests(blocks: readonly CodeBlock[]) {
  return blocks.flatMap(({ page, language, text }, index) => {
    if (language !== 'sh') return [];
    const next = blocks[index + 1];
    const response = next?.page === page && next.language === 'json' ? next.text : undefined;
    const commands = text.split('\n').filter(line => line.startsWith('curl '));
    return commands.map((command, place) => ({
      command,
      documented: place === commands.length - 1 ? response : undefined,
    }));
  });
}

function runCurl(command: string, cwd: string): Promise<{ status: number; body: string }> {
  // A stream (curl -N) never ends, so curl stops at its time limit and exits with an error.
  const limitSeconds = /^curl -\w*N/.test(command) ? 3 : 60;
  const line = `${command} -m ${limitSeconds} -w '\\n%{http_code}'`;
  return new Promise(done => {
    execFile('sh', ['-c', line], { cwd }, (_, stdout) => {
      const end = stdout.lastIndexOf('\n');
      done({ status: Number(stdout.slice(end + 1)), body: stdout.slice(0, end) });
    });
  });
}

import test from 'ava';
import { problemTypes } from '../../src/api/core/problem.ts';
import { readPage } from './pages.ts';

test('the error reference follows the title of every request and cluster error with an action', t => {
  const rows = readPage('docs/reference/errors.md').split('\n');
  const { internal: _internal, ...errors } = problemTypes;
  for (const [code, { status, title }] of Object.entries(errors)) {
    const row = rows.find(line => line.startsWith(`| ${status} | \`${code}\` |`)) ?? '';
    const [, action = ''] = row.split(`| ${title}. `);
    t.regex(action, /^[A-Z].+\. \|$/, `${code} has no action`);
  }
});

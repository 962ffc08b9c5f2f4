import test from 'ava';
import { readPage } from './pages.ts';
import { references, renderPage } from './references.ts';

for (const [path, render] of Object.entries(references)) {
  test(`${path} matches the code`, t => {
    t.is(readPage(path), renderPage(path, render()), 'run "npm run docs" to update the page');
  });
}

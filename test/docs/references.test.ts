import test from 'ava';
import { readPage } from './pages.ts';
import { references, renderPage } from './references.ts';

for (const [path, render] of Object.entries(references)) {
  test(`the generated reference in ${path} is up to date with the source code`, t => {
    t.is(readPage(path), renderPage(path, render()), 'run "npm run docs" to update the page');
  });
}

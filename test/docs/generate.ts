/* `npm run docs`: updates the generated sections of the reference pages. */
import { writeFileSync } from 'node:fs';
import { references, renderPage } from './references.ts';

for (const [path, render] of Object.entries(references)) {
  writeFileSync(path, renderPage(path, render()));
}

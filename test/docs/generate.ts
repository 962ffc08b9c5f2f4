/* `npm run docs`: updates the generated sections of the reference pages, and the alert rules. */
import { writeFileSync } from 'node:fs';
import { alertsFile, renderAlertsFile } from './condition-reference.ts';
import { references, renderPage } from './references.ts';

for (const [path, render] of Object.entries(references)) {
  writeFileSync(path, renderPage(path, render()));
}
writeFileSync(alertsFile, renderAlertsFile());

/* `npm run docs`: updates the generated sections of the reference pages, the alert rules and the chart's schema. */
import { writeFileSync } from 'node:fs';
import { renderValuesSchema, valuesSchemaFile } from '../chart/values-schema.ts';
import { alertsFile, renderAlertsFile } from './condition-reference.ts';
import { references, renderPage } from './references.ts';

for (const [path, render] of Object.entries(references)) {
  writeFileSync(path, renderPage(path, render()));
}
const alerts = renderAlertsFile();
writeFileSync(alertsFile, alerts);
// A chart can read only its own files.
writeFileSync('scripts/helm/gossip-raft/files/alerts.yaml', alerts);
writeFileSync(valuesSchemaFile, renderValuesSchema());

import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { parse } from 'yaml';

type AlertRule = {
  readonly alert: string;
  readonly expr: string;
  readonly labels: { readonly severity: string };
  readonly annotations: object;
};
type Dashboard = {
  readonly templating: { readonly list: readonly { type: string; query: string }[] };
  readonly panels: readonly { title: string; targets?: readonly { expr: string }[] }[];
};

export const alertsFile = resolve('scripts/monitoring/alerts.yaml');
export const alertRules: readonly AlertRule[] = parse(
  readFileSync(alertsFile, 'utf8'),
).groups.flatMap((group: { rules: readonly AlertRule[] }) => group.rules);
export const dashboard: Dashboard = JSON.parse(
  readFileSync('scripts/monitoring/dashboard.json', 'utf8'),
);

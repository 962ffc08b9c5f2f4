import { readFileSync } from 'node:fs';
import { Registry } from '@prometheus-io/client';
import test from 'ava';
import { diagnose } from '../../../src/client/cluster/diagnosis/diagnose.ts';
import { toActiveCondition } from '../../../src/common/conditions/condition.ts';
import { ConditionLog } from '../../../src/common/conditions/condition-log.ts';
import { type ConditionCode, conditionRegistry } from '../../../src/common/conditions/registry.ts';
import { ConditionMetrics } from '../../../src/gateway/http/metrics/condition-metrics.ts';
import { readCondition, writeCondition } from '../../../src/transport/wire/conditions.ts';
import { readSources } from '../../architecture/sources.ts';
import { buildView } from '../../client/cluster/health-cases.ts';
import { alertsFile, generatedAlerts, renderAlertsFile } from '../../docs/condition-reference.ts';
import { alertRules } from '../../monitoring/monitoring-files.ts';

const codes = Object.keys(conditionRegistry) as ConditionCode[];
const noEvidence = { observer: 'the gateway', servers: [] };
const occur = (code: ConditionCode, cause = 'n1 has 3 MiB left', servers = ['n1']) =>
  toActiveCondition({ code, cause, servers });

function createLog() {
  const lines: string[] = [];
  return { lines, log: new ConditionLog((level, text) => lines.push(`${level} ${text}`)) };
}

test('every condition appears in health, doctor, the metric, an alert and the log', async t => {
  for (const code of codes) {
    const { check, severity, remedy, isAdvisory, alert } = conditionRegistry[code];
    const condition = readCondition(writeCondition(occur(code)) as never);
    const { cause } = condition;
    const view = buildView({ n0: {}, n1: { conditions: [condition] }, n2: {} });
    t.deepEqual(diagnose(view, noEvidence).findings, [
      { check, code, severity, servers: ['n1'], cause, remedy },
    ]);
    const registry = new Registry();
    new ConditionMetrics(registry).observe(view);
    t.regex(await registry.metrics(), new RegExp(`_condition{code="${code}",server="n1",.*} 1`));
    const { lines, log } = createLog();
    log.update([condition], 0);
    t.true(lines.join().endsWith(` condition ${code}: ${cause}. ${remedy}`), code);
    if (isAdvisory === true) {
      t.is(view.health, 'GREEN', code);
      if (alert === undefined) continue;
    } else t.like(view, { health: 'YELLOW', reason: cause }, code);
    const name = alert ?? generatedAlerts.find(generated => generated.code === code)?.name;
    t.is(alertRules.filter(rule => rule.alert === name).length, 1, `${code} needs one alert`);
  }
});

test('the alert rules are up to date with the registry', t => {
  t.is(readFileSync(alertsFile, 'utf8'), renderAlertsFile(), 'run "npm run docs"');
});

test('every condition is defined once, and some source file reports it', t => {
  const sources = readSources('src');
  const isDefinition = ({ path }: { path: string }) => path.includes('common/conditions/');
  for (const code of codes) {
    const definitions = sources
      .filter(isDefinition)
      .filter(({ text }) => text.includes(`\n  ${code}: {`));
    t.is(definitions.length, 1, `definitions of ${code}`);
    const isReported = sources.some(file => !isDefinition(file) && file.text.includes(`'${code}'`));
    t.true(isReported, `nothing reports ${code}`);
  }
});

test("a problem that all servers report is listed once, with the leader's numbers", t => {
  const report = (percent: number) => ({
    conditions: [occur('machineFailed', `the table is ${percent} % full`, [])],
  });
  const view = buildView({ n1: report(81), n0: report(83), n2: report(82) });
  t.is(view.reason, 'the table is 83 % full');
  t.is(view.conditions?.length, 1);
});

test('conditions are added to the reason of a cluster that is already degraded, errors first', t => {
  const conditions = [occur('notMember', 'a warning'), occur('corruptFiles', 'an error')];
  const view = buildView({ n0: { conditions }, n1: {}, n2: { isRecovering: true } });
  t.is(view.reason, 'n2 is recovering lost log entries; an error; a warning');
});

test('the log has one line per start, hour and end of a condition, although its numbers change', t => {
  const { lines, log } = createLog();
  const hourMs = 3_600_000;
  log.update([occur('corruptFiles', 'n1 has 1 bad file')], 0);
  log.update([occur('corruptFiles', 'n1 has 2 bad file')], hourMs - 1);
  log.update([occur('corruptFiles', 'n1 has 3 bad file')], hourMs);
  log.update([], hourMs + 1);
  log.update([], hourMs + 2);
  t.deepEqual(
    lines.map(line => line.split('.')[0]),
    [
      'error condition corruptFiles: n1 has 1 bad file',
      'error condition corruptFiles: n1 has 3 bad file',
      'info condition corruptFiles has ended',
    ],
  );
});

test('a condition of a newer server is shown although its code and check are unknown', t => {
  const wire = { ...writeCondition(occur('corruptFiles')), code: 'future', check: 'unknown' };
  const view = buildView({ n0: { conditions: [readCondition(wire as never)] } });
  t.is(view.health, 'YELLOW');
  t.like(diagnose(view, noEvidence).findings, [{ code: 'future', check: 'limits' }]);
});

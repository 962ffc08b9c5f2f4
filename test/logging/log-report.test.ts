import test from 'ava';
import { buildLogReport } from '../../src/logging/log-report.ts';

test('loganalyze gives the same report for JSON and text logs', t => {
  const time = '2026-01-01T00:00:00.000Z';
  const message = 'election won: leader of term 3';
  const report = buildLogReport(JSON.stringify({ time, level: 'info', server: 'n0', message }));
  t.regex(report ?? '', /led +n0 .*3/);
  t.is(report, buildLogReport(`${time} info n0  ${message}`));
});

test('loganalyze gives the same report for a log that was captured from a terminal', t => {
  const line = '2026-01-01T00:00:00.000Z info n0  election won: leader of term 3';
  t.is(buildLogReport(`\x1b[33m${line}\x1b[39m  \r\n`), buildLogReport(line));
});

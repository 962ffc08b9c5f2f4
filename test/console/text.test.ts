import test from 'ava';
import * as fc from 'fast-check';
import {
  formatExactBytes,
  formatExactDuration,
  formatRelativeTime,
} from '../../src/console/model/format.ts';
import { indentJson, parseKeepingText } from '../../src/console/model/json-text.ts';
import { listLeaderships } from '../../src/console/model/leaderships.ts';
import { splitRuns } from '../../src/console/model/visible-text.ts';

test('the text of any JSON value is kept, and indented like JSON.stringify', async t => {
  const property = fc.property(fc.json({ maxDepth: 4 }), json => {
    const page = `{"entries":[{"data":${json},"trace":{"data":"x"}},{"seq":2,"data": ${json} }],"data":1}`;
    t.deepEqual(parseKeepingText(page, { depth: 3, names: ['data'] }), {
      entries: [
        { data: json, trace: { data: 'x' } },
        { seq: 2, data: json },
      ],
      data: 1,
    });
    t.is(indentJson(json), JSON.stringify(JSON.parse(json), null, 2));
  });
  await fc.assert(property, { seed: 1, numRuns: 300 });
});

test('invisible characters are escaped, emoji are not, and right-to-left words are isolated', t => {
  const show = (text: string): string =>
    splitRuns(text)
      .map(run => (run.kind === 'plain' ? run.text : `<${run.text}>`))
      .join('');
  t.is(show('a\u202eb\u200b\u00a0\r\n\tc d\0'), 'a<\\u202e>b<\\u200b\\u00a0\\r>\n\tc d<\\u0000>');
  t.is(show('\u{e0041}\ud800'), '<\\udb40\\udc41\\ud800>');
  t.is(show('❤️ 👩‍💻 é'), '❤️ 👩‍💻 é');
  t.is(show('\u05d0 \u05d1,12,\u05d2'), '<\u05d0 \u05d1>,12,<\u05d2>');
});

test('settings are not rounded, and a distant time has two units', t => {
  const hourMs = 3_600_000;
  t.deepEqual([252 * hourMs, 6_000_000, 1500, 0].map(formatExactDuration), [
    '10 d 12 h',
    '1 h 40 min',
    '1 s 500 ms',
    '0 ms',
  ]);
  t.deepEqual([0, 1_500_000, 1.5 * 2 ** 30].map(formatExactBytes), [
    '0 B',
    '1,500,000 B',
    '1,536 MiB',
  ]);
  t.is(formatRelativeTime(47.5 * hourMs, 0), 'in 1 d 23 h');
});

test('a leadership lasts only as long as it was observed, unless it ended by a transfer', t => {
  const term = (number: number, transfer: string | null) => ({
    term: number,
    leader: 'n0',
    since: new Date(1000 * number).toISOString(),
    transfer,
  });
  const leaders = [term(1, null), term(2, 'requested'), term(5, null)];
  const samples = [
    { atMs: 3000, leaderTerm: 2 },
    { atMs: 9000, leaderTerm: null },
  ];
  t.deepEqual(
    listLeaderships(leaders, samples).map(({ toMs }) => toMs),
    [2000, 3000, 5000],
  );
});

import test from 'ava';
import { featureLevels } from '../../../src/common/feature-levels.ts';
import { InMemoryGateway } from '../in-memory-gateway.ts';

/* Tests the schedule routes. The host's timer that fires schedules is not involved. */

const daily = { cron: '0 8 * * MON-FRI', timezone: 'Europe/Rome', queue: 'mail' };

test('the /v1/schedules routes create, read, list, replace and delete recurring job schedules and report the next run time', async t => {
  const app = new InMemoryGateway();
  app.log.wallMs = Date.parse('2026-07-03T07:00:00Z');
  app.log.tick();
  const put = (path: string, body: string) =>
    app.request({ method: 'PUT', path, body, headers: { 'content-type': 'application/json' } });
  const text = `{"payload": {"n": 1.0}, ${JSON.stringify(daily).slice(1)}`;
  t.is((await put('/v1/schedules/daily', text)).status, 201);
  t.is((await put('/v1/schedules/daily', text)).status, 200);
  const getResponse = await app.get('/v1/schedules/daily');
  t.true(getResponse.text.includes('"payload":{"n": 1.0}'));
  t.like(getResponse.body, {
    ...daily,
    id: 'daily',
    // It is Friday 09:00 in Rome, so the next run is on Monday at 08:00 CEST (06:00 UTC).
    next_at: '2026-07-06T06:00:00.000Z',
    fires: [],
    missed: 'one',
    overlap: 'allow',
  });
  await put('/v1/schedules/often', '{"payload":1,"everyMs":60000,"overlap":"skip"}');
  const { body } = await app.get('/v1/schedules?limit=1');
  t.like(body, { schedules: [{ id: 'daily' }], count: 2, next: 'often' });
  const nextPage = await app.get('/v1/schedules?start=often');
  t.like(nextPage.body, { schedules: [{ id: 'often', every_ms: 60_000 }], next: null });
  const slotMs = app.log.wallMs + 60_000;
  app.log.tick([{ op: 'schedules.fire', id: 'often', slotsMs: [slotMs], throughMs: slotMs }]);
  const { fires, next_at: nextAt } = (await app.get('/v1/schedules/often')).body;
  const [{ job, at } = { job: '', at: '' }] = fires as { readonly job: string; at: string }[];
  t.is(at, new Date(slotMs).toISOString());
  t.is(nextAt, new Date(slotMs + 60_000).toISOString());
  t.like((await app.get(`/v1/jobs/${job}`)).body, { state: 'ready', payload: 1 });
  t.is((await app.request({ method: 'DELETE', path: '/v1/schedules/often' })).status, 200);
  t.like((await app.get('/v1/schedules')).body, { count: 1 });
});

test('a schedule cannot replace that of another queue, also while the feature level is held', async t => {
  const app = new InMemoryGateway();
  const put = (queue: string) =>
    app.request({
      method: 'PUT',
      path: '/v1/schedules/daily',
      body: JSON.stringify({ ...daily, queue, payload: 1 }),
      headers: { 'content-type': 'application/json' },
    });
  const setLevel = (level: number): void => {
    app.log.state = { ...app.log.state, level };
  };
  setLevel(featureLevels.scheduleOwners - 1);
  await put('mail');
  t.like((await put('backups')).body, { status: 409, code: 'idConflict' });
  t.is((await put('mail')).status, 200);
  setLevel(featureLevels.scheduleOwners);
  await app.request({ method: 'DELETE', path: '/v1/schedules/daily' });
  const responses = await Promise.all([put('backups'), put('reports')]);
  t.deepEqual(
    responses.map(({ status }) => status).sort((a, b) => a - b),
    [201, 409],
  );
});

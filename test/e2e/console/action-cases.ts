import type { ConsoleSuite } from './console-suite.ts';

type Claimed = { readonly jobs: readonly { readonly id: string; readonly token: number }[] };

/** An action happens once and says how it ended, and its subject can be found. */
export function addActionTests({ consoleTest, api }: ConsoleSuite): void {
  const claim = async (queue: string) =>
    (await api<Claimed>('POST /v1/jobs/claim', { worker: 'w', queues: [queue], leaseMs: 600_000 }))
      .jobs[0];

  consoleTest('a job is added once, as it was typed, if its response is lost', async (tab, t) => {
    tab.expectFailedRequests(/ERR_FAILED/);
    await api('PATCH /v1/queues/once', { paused: true });
    await tab.visit('/queues?queue=once');
    await tab.loseNextResponse(/v1\/jobs$/);
    await tab.button('Add job').click();
    await tab.submit('Add', { 'Payload as JSON': '{"b":1,"2":2,"b":3}' });
    await tab.see('may have taken effect', tab.dialog);
    await tab.review('unknown-outcome');
    await tab.submit('Add');
    await tab.see('The earlier attempt had succeeded');
    t.like(await api('GET /v1/queues/once'), { jobs: { ready: 1 } });
    await tab.confirm('Add job', 'Add', { 'Payload as JSON': '{"b":1,"2":2,"b":3}' });
    t.like(await api('GET /v1/queues/once'), { jobs: { ready: 2 } });
    await tab.row('Jobs', /./).first().getByRole('link').click();
    t.is(
      await tab.page.getByLabel('Payload as JSON').textContent(),
      '{\n  "b": 1,\n  "2": 2,\n  "b": 3\n}',
    );
  });

  consoleTest('a repetition after a visit to another page changes nothing', async (tab, t) => {
    tab.expectFailedRequests(/ERR_FAILED/);
    await api('PATCH /v1/queues/detour', { paused: true });
    await tab.visit('/queues?queue=detour');
    await tab.loseNextResponse(/v1\/jobs$/);
    await tab.button('Add job').click();
    await tab.submit('Add', { 'Payload as JSON': '1' });
    await tab.see('may have taken effect', tab.dialog);
    await tab.button('Close', tab.dialog).click();
    await tab.row('Jobs', /./).getByRole('link').click();
    await tab.panel('Details').waitFor();
    await tab.page.goBack();
    await tab.button('Add job').click();
    await tab.submit('Add', { 'Payload as JSON': '1' });
    await tab.see('An earlier attempt had already done this', tab.dialog);
    t.like(await api('GET /v1/queues/detour'), { jobs: { ready: 1 } });
  });

  consoleTest('the same action on another queue leaves a warning in view', async tab => {
    tab.expectFailedRequests(/ERR_FAILED/);
    for (const queue of ['twin-a', 'twin-b']) await api('POST /v1/jobs', { queue, payload: 1 });
    await tab.visit('/queues?prefix=twin-');
    await tab.follow('twin-a');
    await tab.loseNextResponse(/v1\/queues\/twin-a$/);
    await tab.button('Pause queue').click();
    await tab.see('may have taken effect');
    await tab.page.goBack();
    await tab.follow('twin-b');
    await tab.button('Pause queue').click();
    await tab.button('Resume queue').waitFor();
    await tab.see('may have taken effect');
  });

  consoleTest('a creation that was undone does not pass for a new one', async (tab, t) => {
    tab.expectFailedRequests(/ERR_FAILED/);
    const fields = { Key: 'undone', Value: 'v' };
    await tab.visit('/data?prefix=undone');
    await tab.loseNextResponse(/v1\/txn/);
    await tab.button('New key').click();
    await tab.submit('Create', fields);
    await tab.see('may have taken effect', tab.dialog);
    await tab.button('Close', tab.dialog).click();
    await tab.follow('undone');
    await tab.confirm('Delete');
    await tab.button('New key').click();
    await tab.submit('Create', fields);
    await tab.see('nothing was changed now', tab.dialog);
    await tab.submit('Create');
    await tab.see('The key was created');
    t.like(await api('GET /v1/kv?prefix=undone'), { keys: [{ value: 'v' }] });
  });

  consoleTest(
    'a save survives a lost response and a conflict, and reports a late failure',
    async (tab, t) => {
      tab.expectFailedRequests(/ERR_FAILED|404.*v1\/leases/);
      const read = async () => (await api<{ keys: object[] }>('GET /v1/kv?prefix=draft')).keys[0];
      await api('PUT /v1/kv/draft?ttl=600', '1');
      await tab.visit('/data?key=draft');
      await tab.loseNextResponse(/v1\/txn/);
      await tab.button('Edit').click();
      await tab.submit('Save', { Value: 'mine' });
      await tab.see('may have taken effect', tab.dialog);
      await tab.submit('Save');
      await tab.see('The key was saved');
      t.like(await read(), { value: 'mine', version: 2 });

      await tab.see('mine', tab.page.getByLabel('Current value'));
      await tab.button('Edit').click();
      await api('PUT /v1/kv/draft', '"theirs"');
      await tab.submit('Save', { Value: 'second' });
      await tab.see('theirs', tab.dialog.getByLabel('Stored now'));
      await tab.submit('Save');
      await tab.see('second', tab.page.getByLabel('Current value'));

      const release = await tab.holdNextRequest(/v1\/txn/);
      await tab.button('Edit').click();
      await tab.submit('Save', { Value: 'late' });
      await tab.page.keyboard.press('Escape');
      await api('PUT /v1/kv/draft', '"first"');
      release();
      await tab.see('Edit: the key changed after you opened it');
      t.like(await read(), { value: '"first"' });
    },
  );

  consoleTest(
    'a double click retries one job, although the next row takes its place',
    async (tab, t) => {
      await api(
        'POST /v1/jobs',
        [1, 2].map(number => ({ id: `twice-${number}`, queue: 'twice', payload: 1 })),
      );
      await api('POST /v1/jobs/bulk', { action: 'cancel', queue: 'twice', state: 'ready' });
      await tab.visit('/queues?queue=twice');
      await tab.button('Retry job twice-1').click();
      await tab.row('Jobs', 'twice-1').waitFor({ state: 'detached' });
      await tab.button('Retry job twice-2').hover();
      await tab.page.mouse.down({ clickCount: 2 });
      await tab.page.mouse.up({ clickCount: 2 });
      t.is(await tab.button('Retry job twice-2').getAttribute('aria-busy'), 'false');
      t.like(await api('GET /v1/queues/twice'), { jobs: { ready: 1, cancelled: 1 } });
    },
  );

  consoleTest(
    'a rollback happens once, and a removal says if there was nothing to remove',
    async (tab, t) => {
      tab.expectFailedRequests(/ERR_FAILED|404.*v1\/(deployments|leases)/);
      const getVersion = async () =>
        (await api<{ services: { version: number }[] }>('GET /v1/deployments/twin')).services[0]
          ?.version;
      const deploy = (seconds: string) =>
        api('POST /v1/deployments', {
          name: 'twin',
          ServiceType: 'Process',
          services: { web: { command: ['sleep', seconds], deploy: { replicas: 0 } } },
        });
      await deploy('1');
      const firstVersion = await getVersion();
      await deploy('2');
      await tab.visit('/services?name=twin');
      await tab.loseNextResponse(/rollback/);
      await tab.button('Roll back').click();
      await tab.submit('Roll back');
      await tab.see('may have taken effect', tab.dialog);
      await tab.button('Close', tab.dialog).click();
      await tab.confirm('Roll back');
      t.is(await getVersion(), firstVersion);

      await tab.button('Remove').click();
      await api('DELETE /v1/deployments/twin');
      await tab.submit('Remove');
      await tab.see('had already been removed', tab.dialog);
      await tab.button('Close', tab.dialog).click();
      await tab.button('Remove').waitFor({ state: 'detached' });

      const { lease } = await api('POST /v1/leases', { ttlMs: 600_000 });
      await tab.visit(`/data/leases?lease=${lease}`);
      await tab.button('Revoke').click();
      await api(`DELETE /v1/leases/${lease}`);
      await tab.submit('Revoke');
      await tab.see('had already ended', tab.dialog);
    },
  );

  consoleTest(
    'a job is found by type or ID, and Back and a reload keep the page',
    async (tab, t) => {
      const jobs = Array.from({ length: 120 }, (_, index) => ({
        id: `many-${index}`,
        queue: 'many',
        payload: 1,
      }));
      await api('POST /v1/jobs', [
        ...jobs,
        { id: 'needle', queue: 'many', type: 'order', group: 'ada', payload: 1 },
      ]);
      await tab.visit('/queues?queue=many');
      await tab.row('Jobs', 'many-49').waitFor();
      await tab.button('Next').click();
      await tab.follow('many-60');
      await tab.panel('Details').waitFor();
      await tab.page.goBack();
      await tab.row('Jobs', 'many-60').waitFor();
      await tab.page.reload();
      await tab.row('Jobs', 'many-60').waitFor();
      await tab.lookUp('Job type', 'order');
      await tab.row('Jobs', 'needle').waitFor();
      t.is(await tab.row('Jobs', /./).count(), 1);
      t.is(await tab.button('Cancel all').count(), 0);
      await tab.lookUp('Job ID', ' needle ');
      await tab.see('ada', tab.panel('Details'));
      for (const id of ['events', '..']) {
        await tab.visit(`/queues?job=${id}`);
        await tab.see(`There is no job "${id}"`);
      }
    },
  );

  consoleTest('the fourth of 130 steps can be found and retried', async (tab, t) => {
    const id = 'long-1';
    await api('POST /v1/jobs', { id, queue: 'long', payload: 1 });
    const { token } = (await claim('long')) ?? {};
    const steps = Array.from({ length: 130 }, (_, index) => {
      const step = { id, token, name: `step-${index + 1}` };
      const end =
        index === 3
          ? { action: 'fail', attempt: 1, error: { message: '503' } }
          : { action: 'complete' };
      return [
        { ...step, action: 'start', maxAttempts: 1 },
        { ...step, ...end },
      ];
    });
    // The later steps start after the handler has learned of the failure.
    for (const batch of [steps.slice(0, 4), steps.slice(4)])
      await api('POST /v1/steps', { steps: batch.flat() });
    await api(`DELETE /v1/jobs/${id}`);
    await tab.visit(`/queues?job=${id}`);
    await tab.see('The earlier step step-4 has failed');
    await tab.button('All steps').click();
    await tab.lookUp('Step name', 'step-4');
    await tab.row('Steps', /^step-4step.*503/).waitFor();
    await tab.review('all-steps');
    await tab.confirm('Retry step step-4', 'Retry step');
    t.like(await api(`GET /v1/jobs/${id}`), { state: 'ready' });
  });

  consoleTest('steps of every kind are found by name, and a cut error is marked', async tab => {
    const id = 'kinds-1';
    await api('POST /v1/jobs', { id, queue: 'kinds', payload: 1 });
    const { token } = (await claim('kinds')) ?? {};
    const [step, error] = [{ id, token, name: 'trial-end' }, { message: 'x'.repeat(900) }];
    const steps = [
      { ...step, action: 'start', maxAttempts: 1 },
      { ...step, action: 'fail', attempt: 1, error },
      { id, token, name: 'other', action: 'start', maxAttempts: 1 },
      ...Array.from({ length: 60 }, (_, at) => ({
        id,
        token,
        name: `trial-${at}`,
        action: 'sleep',
        delayMs: 600_000,
      })),
    ];
    await api('POST /v1/steps', { steps });
    await tab.visit(`/queues?job=${id}`);
    await tab.row('Steps', /x…/).waitFor();
    await tab.button('All steps').click();
    await tab.lookUp('Step name', 'trial');
    await tab.row('Steps', /^trial-0sleep/).waitFor();
    await tab.button('Next', tab.panel('Steps')).click();
    await tab.row('Steps', /^trial-9sleep/).waitFor();
    await tab.row('Steps', /^trial-endstep/).waitFor();
    await tab.row('Steps', /^other/).waitFor({ state: 'detached' });
  });

  consoleTest('a feed that has not opened yet does not look empty', async (tab, t) => {
    await api('POST /put_all', [{ waiting: true }]);
    const release = await tab.holdNextRequest(/v1\/entries\/tail/);
    await tab.visit('/journal');
    await tab.see('connecting', tab.panel('Latest entries'));
    t.is(await tab.page.getByText('No entries yet').count(), 0);
    release();
    await tab.see('"waiting":true');
  });

  consoleTest('a message is sent once if its response is lost', async (tab, t) => {
    tab.expectFailedRequests(/ERR_FAILED/);
    await api('POST /v1/jobs', { id: 'letter', queue: 'letters', payload: 1 });
    await api('POST /v1/jobs/letter/messages', { name: 'first' });
    await tab.visit('/queues?job=letter');
    await tab.loseNextResponse(/messages$/);
    await tab.button('Send message').click();
    await tab.submit('Send', { Name: 'second' });
    await tab.see('may have taken effect', tab.dialog);
    await tab.submit('Send');
    await tab.see('The message was sent');
    t.like(await api('GET /v1/jobs/letter'), { unread_messages: 2 });
  });

  for (const [label, submit, url, report] of [
    ['Cancel all', 'Cancel all', /bulk$/, 'Cancelled 1,500 jobs'],
    ['Clean ready jobs', 'Remove', /clean$/, 'Removed 1,500 jobs'],
  ] as const)
    consoleTest(`a repeated "${label}" spares a job that was added since`, async (tab, t) => {
      tab.expectFailedRequests(/ERR_FAILED/);
      const job = { queue: submit.replace(' ', '-'), payload: 1 };
      await api('POST /v1/jobs', Array(1500).fill(job));
      await tab.visit(`/queues?queue=${job.queue}&state=ready`);
      await tab.loseNextResponse(url);
      // The console requests each page of a clean, and loses the response of the second.
      if (submit === 'Remove') (await tab.holdNextRequest(url))();
      await tab.button(label).click();
      await tab.submit(submit);
      await tab.see('may have taken effect', tab.dialog);
      await api('POST /v1/jobs', job);
      await tab.submit(submit);
      await tab.see(`${report}. The earlier attempt had succeeded`);
      t.like(await api(`GET /v1/queues/${job.queue}`), { jobs: { ready: 1 } });
    });

  consoleTest('a lock lists more than one page of waiters', async tab => {
    const acquire = (index: number) => ({
      op: 'acquire',
      lock: 'busy',
      holder: `holder-${index}`,
      ttl: 600,
      wait: true,
    });
    await api(
      'POST /v1/txn',
      `{"then":${JSON.stringify(Array.from({ length: 60 }, (_, index) => acquire(index)))}}`,
    );
    await tab.visit('/data/locks?lock=busy');
    await tab.button('Next', tab.panel('busy')).click();
    await tab.row('Waiters', 'holder-59').waitFor();
  });
}

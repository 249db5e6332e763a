import { nextCalendarTimes } from './calendar-times.ts';

const after = Date.parse('2030-01-01T03:00:00.250Z');
const { PATH } = process.env;

test.each(['UTC', 'Europe/Paris', 'Europe/London', 'Atlantic/Reykjavik'])(
  'the next two times of several calendars are found in the zone %s',
  async (TZ) => {
    const calendars = ['03:00 UTC', '2030-01-01 05:00:00 UTC', '2020-01-01 00:00:00 UTC'];
    expect(await nextCalendarTimes({ env: { PATH, TZ } }, calendars, after)).toEqual(
      ['2030-01-01T05:00:00Z', '2030-01-02T03:00:00Z'].map((time) => Date.parse(time)),
    );
  },
);

test('a failure is not taken for a calendar without times', async () => {
  await expect(nextCalendarTimes({ env: { PATH } }, ['soon'], after)).rejects.toThrow('failed');
  expect(await nextCalendarTimes({ env: { PATH: '/none' } }, ['daily'], after)).toBeNull();
});

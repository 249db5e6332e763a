import { sign } from 'node:crypto';
import { createAuthorities } from '@muster/trust/certificates';
import { noticeNumber } from '../testing/machine-answers.ts';
import { signRestoreNotice, verifyRestoreNotice } from './signed-notice.ts';

test('a notice opens only as it was signed, and only as a notice', async () => {
  const { api, etcd } = await createAuthorities('c', Date.now());
  const { signed: _, ...notice } = noticeNumber(1);
  const signed = signRestoreNotice(notice, api.key);
  expect(verifyRestoreNotice(signed, api.cert)).toEqual(notice);
  const wrong = [
    signRestoreNotice(notice, etcd.key),
    { ...signed, text: signed.text.replace('10.0.9.1', '10.0.9.2') },
    { ...signed, signature: sign('sha256', Buffer.from(signed.text), api.key).toString('base64') },
    { ...signed, signature: '' },
    signRestoreNotice({ ...notice, servers: [] }, api.key),
  ];
  expect(wrong.map((each) => verifyRestoreNotice(each, api.cert))).toEqual(wrong.map(() => null));
});

import express from 'express';
import { Henge } from 'henge';

const henge = new Henge(process.env.HENGE_URL);
const app = express();
app.get('/', async (_request, response) => response.json({ visits: await henge.increment('visits') }));
app.listen(process.env.PORT ?? 3001, '127.0.0.1');

FROM python:3.13-alpine
RUN pip install --no-cache-dir flask~=3.1 gunicorn~=23.0 pg8000~=1.31 redis~=6.1
COPY app.py /app/

USER nobody
CMD ["gunicorn", "--chdir", "/app", "--bind", "0.0.0.0:8000", "--threads", "4", "app:app"]

FROM python:3.13-alpine
WORKDIR /app

# A new volume gets the owner of its mount point.
RUN install -d -o nobody /uploads

# The dependencies come first, so that a change to the code rebuilds and sends only the last layer.
COPY requirements.txt .
RUN pip install --no-cache-dir -r requirements.txt
COPY . .

USER nobody
CMD ["gunicorn", "--bind", "0.0.0.0:8000", "--workers", "2", "app:app"]

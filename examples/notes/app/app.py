import os

from flask import Flask, abort, redirect, render_template, request, send_from_directory
from werkzeug.utils import secure_filename

from database import connect

app = Flask(__name__, static_folder=None)

# The directory for uploads. Without it, the application accepts none.
UPLOADS = os.environ.get("UPLOADS")


@app.get("/")
def list_notes():
    with connect(timeout=10) as db:
        rows = db.run("SELECT text FROM notes ORDER BY id")
    uploads = sorted(os.listdir(UPLOADS)) if UPLOADS else None
    return render_template("index.html", notes=[text for (text,) in rows], uploads=uploads)


@app.post("/")
def add_note():
    with connect(timeout=10) as db:
        db.run("INSERT INTO notes (text) VALUES (:text)", text=request.form["text"])
    return redirect("/", code=303)


@app.post("/uploads")
def add_upload():
    """Never replace a file, so that two versions of the application can share the directory."""
    if not UPLOADS:
        abort(404)

    upload = request.files["file"]
    name = secure_filename(upload.filename) or abort(400)
    try:
        with open(os.path.join(UPLOADS, name), "xb") as file:
            upload.save(file)
    except FileExistsError:
        abort(409)
    return redirect("/", code=303)


@app.get("/uploads/<name>")
def get_upload(name):
    if not UPLOADS:
        abort(404)
    return send_from_directory(UPLOADS, name, as_attachment=True)


@app.get("/health")
def health():
    """Leave the database out of the check: its outage would make all replicas unhealthy at once."""
    return "ok\n"

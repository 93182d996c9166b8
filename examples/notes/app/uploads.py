import os

from flask import Flask, abort, redirect, render_template, request, send_from_directory
from werkzeug.utils import secure_filename

app = Flask(__name__, static_folder=None)

DIRECTORY = "/uploads"


@app.get("/uploads")
def list_uploads():
    return render_template("uploads.html", names=sorted(os.listdir(DIRECTORY)))


@app.post("/uploads")
def add_upload():
    """Never replace a file, so that two versions of the application can share the directory."""
    upload = request.files["file"]
    name = secure_filename(upload.filename) or abort(400)
    try:
        with open(os.path.join(DIRECTORY, name), "xb") as file:
            upload.save(file)
    except FileExistsError:
        abort(409)
    return redirect("/uploads", code=303)


@app.get("/uploads/<name>")
def get_upload(name):
    return send_from_directory(DIRECTORY, name, as_attachment=True)


@app.get("/health")
def health():
    return "ok\n"

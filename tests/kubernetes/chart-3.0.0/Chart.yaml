apiVersion: v2
name: postoffice
description: Stores messages safely and delivers them to their targets
version: 3.0.0
appVersion: 3.0.0
